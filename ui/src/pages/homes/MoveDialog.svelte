<!-- The dialog of a move. Its dry run must pass before the move can be confirmed. -->
<script lang="ts">
  import { query } from "../../api/query.svelte";
  import { session } from "../../api/session.svelte";
  import type { Placement } from "../../api/types";
  import { act } from "../../components/action.svelte";
  import ErrorNote from "../../components/ErrorNote.svelte";
  import Field from "../../components/Field.svelte";
  import { count } from "../../components/format";
  import Message from "../../components/Message.svelte";
  import { regions } from "../../remote/regions.svelte";
  import { move, moveCommand, pathOf } from "./move";

  let placement = $state.raw<Placement>();
  let to = $state("");
  /** What a running move waits for. It is undefined while none runs. */
  let waiting = $state<string>();

  const targets = $derived(
    [session.user?.region ?? "", ...regions.others.map(({ region }) => region)].filter(
      (name) => name !== placement?.home,
    ),
  );
  const plan = query(() => (placement && to ? move(placement, to, true) : undefined));

  export async function open(row: Placement, target = ""): Promise<void> {
    [placement, to] = [row, target];
    await act({
      title: `Move ${pathOf(row)}?`,
      text: "Writers wait for a moment, and no write is lost. Keys, secrets and instances stay in their regions.",
      confirm: "Move",
      form,
      ready: () => !!plan.data && !plan.error,
      command: () => moveCommand(row, to || "REGION"),
      run: () => {
        waiting = "";
        return move(row, to, false, (text) => (waiting = text)).finally(() => (waiting = undefined));
      },
      done: "The home has moved.",
    });
    placement = undefined;
  }
</script>

{#snippet form()}
  <Field label="New home">
    <select required disabled={waiting !== undefined} bind:value={to}>
      <option value="" disabled>Select a region</option>
      {#each targets as name (name)}<option>{name}</option>{/each}
    </select>
  </Field>
  {#if plan.error}
    <ErrorNote error={plan.error} retry={() => plan.refresh()} />
  {:else}
    <div class="stack" role="status">
      {#if waiting}
        <p class="note info"><Message text="Waiting: {waiting}" /></p>
      {:else if plan.data}
        {#each plan.data.placements as moved, i (i)}
          <p class="note good">
            <strong>The dry run has passed.</strong>
            {count(moved.records, "record")} will move from {moved.from} to {moved.to}.
          </p>
        {/each}
        {#each plan.data.warnings as text, i (i)}<p class="note warning"><Message {text} /></p>{/each}
      {:else}
        <p class="note">{to ? "Checking the move…" : "A dry run checks the move before you confirm it."}</p>
      {/if}
    </div>
  {/if}
{/snippet}
