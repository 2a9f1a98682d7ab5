/**
 * Makes a double click on any button count as one click. The guard belongs to the window and not to a button, because
 * the first click may put another button, or a dialog, under the pointer.
 */

const DOUBLE_CLICK_MS = 500;
/** Pixels that a hand or a finger may slip between the two clicks. */
const SLIP_MAX = 8;
const CONTROLS = 'button, a, [role=button], [role=option]';

/** The last click that counted. */
let previous: { readonly click: MouseEvent; readonly control: Element | null } | undefined;
/** Time of the last click, whether it counted or not. The third click of a triple click is soon after the second. */
let lastClickAt = 0;
let isRepeat = false;

function controlOf(event: Event): Element | null {
  return (event.target as Element).closest(CONTROLS);
}

function repeatsPrevious(press: MouseEvent): boolean {
  if (previous === undefined) return false;
  const { click, control } = previous;
  if (control === null && controlOf(press) === null) return false;
  // A list may draw its pager anew for each page.
  if (control?.hasAttribute('data-repeats') && control.isEqualNode(controlOf(press))) return false;

  // `detail` follows the system's setting for double clicks, but some browsers do not count taps.
  const isSoon = press.detail === 2 || press.timeStamp - lastClickAt < DOUBLE_CLICK_MS;
  return isSoon && Math.hypot(press.clientX - click.clientX, press.clientY - click.clientY) <= SLIP_MAX;
}

function guard(event: MouseEvent): void {
  // The keyboard's clicks have no count.
  if (event.detail === 0) return;
  if (event.type === 'mousedown') isRepeat = repeatsPrevious(event);
  else if (!isRepeat) previous = { click: event, control: controlOf(event) };
  if (event.type === 'click') lastClickAt = event.timeStamp;

  if (!isRepeat) return;
  event.preventDefault();
  event.stopPropagation();
}

export function guardDoubleClicks(): void {
  addEventListener('mousedown', guard, true);
  addEventListener('click', guard, true);
  addEventListener('keydown', () => (previous = undefined), true);
}
