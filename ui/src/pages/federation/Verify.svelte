<script lang="ts">
  import { request } from "../../api/http";
  import type { VerifyResponse } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import Command from "../../components/Command.svelte";
  import ErrorNote from "../../components/ErrorNote.svelte";
  import { count, number } from "../../components/format";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import Message from "../../components/Message.svelte";

  let outcome = $state.raw<VerifyResponse & { time: string }>();
  let error = $state.raw<unknown>();
  let busy = $state(false);

  // A verification changes nothing, so it needs no confirmation.
  async function verify(): Promise<void> {
    if (busy) return;
    [outcome, error, busy] = [undefined, undefined, true];
    try {
      const options = { body: { timeout: "10s" }, signal: AbortSignal.timeout(30_000) };
      outcome = {
        ...(await request<VerifyResponse>("POST", "/federation/verify", options)),
        time: new Date().toISOString(),
      };
    } catch (cause) {
      error = cause;
    }
    busy = false;
  }
</script>

<Card
  title="Verification"
  description="Compares the digest of each imported channel with that of its source. It changes nothing."
  flush
>
  {#snippet actions()}
    <button class="primary" aria-disabled={busy} onclick={verify}>{busy ? "Verifying…" : "Verify"}</button>
  {/snippet}
  <div class="stack summary">
    <Command text="supercluster federation verify" />
    {#if error}<ErrorNote {error} />{/if}
    {#if outcome}
      {const failed = $derived(outcome.results.filter(({ equal }) => !equal).length)}
      <p class={["note", { good: outcome.equal, bad: !outcome.equal }]}>
        <strong role="status">
          {outcome.equal
            ? `Every copy matches its source (${count(outcome.results.length, "channel")}).`
            : `Verification failed for ${failed} of ${outcome.results.length}.`}
        </strong>
        Checked <Time value={outcome.time} />.
      </p>
    {/if}
  </div>
  {#if outcome?.results.length}
    <Table
      label="Verification"
      columns={["Region", "Class", "Result", ">Sequence", ">Records", "Digest"]}
      rows={outcome.results.toSorted((a, b) => Number(a.equal) - Number(b.equal))}
      key={(_, i) => i}
    >
      {#snippet cells(row)}
        <td><Name value={row.region} /></td>
        <td>{row.class || "all"}</td>
        <td>
          <Badge tone={row.equal ? "good" : "bad"}>{row.equal ? "matches" : "failed"}</Badge>
          {#if row.problem}<div><small class="muted"><Message text={row.problem} /></small></div>{/if}
        </td>
        <td class="number">{row.digest ? number(row.sequence) : "–"}</td>
        <td class="number">{row.digest ? number(row.records) : "–"}</td>
        <td class="mono muted" title={row.digest}>{row.digest.slice(0, 12) || "–"}</td>
      {/snippet}
    </Table>
  {/if}
</Card>

<style>
  .summary {
    padding: 16px;
  }
</style>
