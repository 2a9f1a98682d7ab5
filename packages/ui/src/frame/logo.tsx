/** Quorate's logo: three members, two of which are a quorum. */
import type { VNode } from 'preact';

export function Logo(): VNode {
  return (
    <svg class="logo" viewBox="0 0 24 24" aria-hidden="true">
      <circle cx="12" cy="5.5" r="4" />
      <circle cx="5" cy="17.5" r="4" />
      <path d="M12 5.5 5 17.5" />
      <circle cx="19" cy="17.5" r="3.2" />
    </svg>
  );
}
