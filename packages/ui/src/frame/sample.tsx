/** Offers to add sample data if the server supports that, as `quorate dev` does. */
import type { VNode } from 'preact';
import { call } from '../common/calls.js';
import { resume } from '../common/connection.js';
import { overview } from '../common/overview.js';
import { session } from '../common/session.js';
import { Button, Icon, toast } from '../kit/index.js';

export async function addSample(): Promise<void> {
  await call('sample-data', {});
  resume();
  toast('Added a small shop below shop/: keys, queues, schedules and locks.');
}

export function SampleOffer(): VNode | null {
  if (!session.value?.offersSample || overview.value?.keys !== 0) return null;
  return (
    <div class="strip accent">
      <Icon name="info" />
      <p class="grow">This store is empty. Sample data gives every page something to show.</p>
      <Button kind="primary" small writes onClick={addSample}>
        Add sample data
      </Button>
    </div>
  );
}
