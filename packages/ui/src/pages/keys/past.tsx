/** The banner that is shown while viewing a past revision, with the revision slider. */
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { CallError, call, messageOf } from '../../common/calls.js';
import { formatNumber } from '../../common/format.js';
import { useCall } from '../../common/resource.js';
import { navigate, route, setParams } from '../../common/route.js';
import { Button, Time, toast } from '../../kit/index.js';
import type { ReadableRevisions } from '../../protocol/keys.js';
import { numberParam } from './bytes.js';
import { useLiveReload } from './live.js';
import { type KeyOrPrefix, paramsOf, writtenOf } from './parts.js';
import { RestoreDialog } from './restore-dialog.js';

/** Returns the revision in the URL. A time in the URL is replaced by its revision. */
export function usePastRevision(): number | undefined {
  const dateMs = numberParam('time');
  useEffect(() => {
    if (dateMs === undefined) return undefined;

    const ending = new AbortController();
    const arrive = (revision?: number): void => setParams({ time: undefined, revision }, { replace: true });
    call('keys/moment', { dateMs }, ending.signal).then(
      ({ revision }) => arrive(revision),
      (error: unknown) => {
        if (ending.signal.aborted) return;
        toast(messageOf(error), { isError: true });
        arrive();
      },
    );
    return () => ending.abort();
  }, [dateMs]);

  return numberParam('revision');
}

export function BackInTime({ latest }: { readonly latest: number | undefined }): VNode {
  return (
    <Button icon="clock" disabled={latest === undefined} onClick={() => setParams({ revision: latest })}>
      Go back in time
    </Button>
  );
}

export function PastRevisionBanner({
  place,
  revision,
}: {
  readonly place: KeyOrPrefix;
  readonly revision: number;
}): VNode {
  const moment = useCall('keys/moment', { revision }, { keepsPrevious: true });
  const [isRestoring, setRestoring] = useState(false);
  const [dragged, setDragged] = useState<number | undefined>(undefined);

  // Freeze the slider's range while the user drags it.
  const [isHeld, setHeld] = useState(false);
  useLiveReload(moment, !isHeld);
  const refused =
    moment.error instanceof CallError ? (moment.error.details as ReadableRevisions | undefined) : undefined;
  const { oldest, latest } = moment.data ?? refused ?? { oldest: revision, latest: revision };

  // Debounce, because browsers limit how often a page may change its URL.
  useEffect(() => {
    if (dragged === undefined) return undefined;
    const timer = setTimeout(() => {
      setParams({ revision: dragged, from: undefined, from64: undefined }, { replace: true });
      setDragged(undefined);
    }, 60);
    return () => clearTimeout(timer);
  }, [dragged]);

  const shown = dragged ?? revision;
  const dateMs = moment.data?.dateMs;
  const isKeys = route.value.page === 'keys';
  return (
    <>
      <span class="keys-moment">
        <strong>Revision {formatNumber(shown)}</strong>{' '}
        {dateMs !== undefined && (
          <>
            · <Time at={dateMs} />
          </>
        )}
      </span>
      <input
        class="keys-slider"
        type="range"
        aria-label="Revision"
        min={oldest}
        max={latest}
        value={shown}
        onInput={(event) => setDragged(event.currentTarget.valueAsNumber)}
        onPointerDown={() => setHeld(true)}
        onPointerUp={() => setHeld(false)}
      />
      {!isKeys && (
        <Button small onClick={() => navigate('keys', { ...paramsOf(place), revision })}>
          Show the keys
        </Button>
      )}
      <Button
        small
        onClick={() => navigate('history', { ...paramsOf(place), revision, before: revision, after: latest })}
      >
        Compare with now
      </Button>
      <Button small icon="undo" writes={writtenOf(place)} onClick={() => setRestoring(true)}>
        Put back…
      </Button>
      <Button small onClick={() => setParams({ revision: undefined })}>
        Back to now
      </Button>
      {isRestoring && <RestoreDialog place={place} revision={revision} onClose={() => setRestoring(false)} />}
    </>
  );
}
