<!-- Asks whether a call would be allowed. The question is in the URL. -->
<script lang="ts">
  import { request } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { CheckIntentionResponse } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import ErrorNote from "../../components/ErrorNote.svelte";
  import Field from "../../components/Field.svelte";
  import Message from "../../components/Message.svelte";
  import { route, scope, setParams } from "../../shell/router.svelte";

  const asked = $derived({
    source: route.param("source"),
    destination: route.param("destination"),
    method: route.param("method"),
    path: route.param("path"),
  });
  // The form starts again from the URL whenever that changes.
  const draft = $derived.by(() => {
    const fields = $state({ ...asked });
    return fields;
  });

  const ask = (): Promise<CheckIntentionResponse> =>
    request("POST", "/mesh/check", { body: { ...scope, ...asked }, repeatable: true });
  const answer = query(() => (asked.destination ? ask() : undefined), {
    on: ["intention", "mesh"],
    poll: 5000, // the result also depends on instances, routes and trust
  });

  function submit(event: SubmitEvent): void {
    event.preventDefault();
    setParams({ ...draft });
  }
</script>

<Card title="Check a call" description="Find out what the sidecars of a service would decide, and why.">
  <div class="stack">
    <form aria-label="Check a call" onsubmit={submit}>
      <Field label="Source"><input placeholder="No certificate" bind:value={draft.source} /></Field>
      <Field label="Destination"><input required bind:value={draft.destination} /></Field>
      <Field label="Method"><input placeholder="GET" bind:value={draft.method} /></Field>
      <Field label="Path"><input placeholder="/" bind:value={draft.path} /></Field>
      <button class="primary">Check</button>
    </form>
    {#if answer.data}
      {const { allowed, audited, unreachable, reason, warnings } = $derived(answer.data)}
      {const good = $derived(allowed && !unreachable)}
      {const verdict = $derived(allowed ? (audited ? "Allowed and audited" : "Allowed") : "Denied")}
      <div class={["note", { good, warning: !good }]} role="status" aria-label="Decision">
        <p><strong>{unreachable ? "Unreachable" : verdict}</strong></p>
        {#each [reason, ...warnings] as text, index (index)}<p><Message {text} /></p>{/each}
      </div>
    {:else if answer.error}
      <ErrorNote error={answer.error} />
    {/if}
  </div>
</Card>

<style>
  form {
    display: flex;
    flex-wrap: wrap;
    align-items: flex-end;
    gap: 12px;
  }
  form > :global(div) {
    flex: 1 1 140px;
  }
</style>
