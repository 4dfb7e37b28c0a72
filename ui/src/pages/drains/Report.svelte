<script lang="ts">
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { GetDrainResponse } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { count, duration, sentence } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Page from "../../components/Page.svelte";
  import Time from "../../components/Time.svelte";
  import { href } from "../../shell/router.svelte";
  import Buttons from "./Buttons.svelte";
  import { inForce, placeOf, stateTones, typeOf } from "./drain";
  import type { Order } from "./DrainDialog.svelte";
  import Services from "./Services.svelte";

  let { id, order }: { id: string; order: Order } = $props();

  const result = query(() => api.get<GetDrainResponse>(`/drains/${encodeURIComponent(id)}`), { poll: 2000 });
  const report = $derived(result.data?.report);
  const drain = $derived(report?.drain);
  const kept = $derived(
    new Set(report?.services.flatMap((row) => (row.kept ? `${row.tenant}/${row.namespace}/${row.name}` : []))).size,
  );
</script>

<Page
  title={drain ? sentence(`${typeOf(drain)} of ${placeOf(drain)}`) : "Drain"}
  trail={[{ title: "Drains", href: href(["drains"]) }]}
>
  {#snippet actions()}{#if drain}<Buttons {drain} {order} />{/if}{/snippet}
  <Load query={result}>
    {#if report && drain}
      {#if result.error}<p class="note warning">The report could not be updated: {result.error.message}.</p>{/if}
      {#if drain.paused_by}
        <p class="note bad">
          <strong>Errors rose for the callers in {drain.paused_by}.</strong>
          {drain.ends ? "The rehearsal ended early." : "The drain went back to its last good step."}
        </p>
      {:else if drain.state === "draining" && drain.percent === 100}
        <p class="note info">The last step is being checked for errors. Do not stop the instances yet.</p>
      {/if}
      {#if drain.pending.length}<p class="note info">Not yet confirmed by {drain.pending.join(", ")}.</p>{/if}
      {#if drain.replaced}
        <p class="note">
          A later command has replaced this one{drain.percent
            ? ", except in the namespaces that it cannot change"
            : ""}.
        </p>
      {/if}
      {#if kept && inForce(drain)}
        <p class="note warning">
          <strong>{count(kept, "service")} cannot move.</strong> Check the list below before you stop instances.
        </p>
      {/if}
      <Card title="Progress">
        {#snippet actions()}<Badge tone={stateTones[drain.state]}>{drain.state}</Badge>{/snippet}
        <dl class="facts">
          <dt>Drained</dt>
          <dd class="row">
            <progress aria-label="Drained" max="100" value={drain.percent}></progress>{drain.percent}%
          </dd>
          <dt>Steps</dt>
          <dd>{drain.over ? `Ten, over ${duration(drain.over)}` : "One"}</dd>
          <dt>Started</dt>
          <dd><Time value={drain.issued} />, by <Name value="{drain.principal} in {drain.author}" /></dd>
          {#if drain.ends && inForce(drain)}
            <dt>Ends</dt>
            <dd><Time value={drain.ends} /></dd>
          {/if}
          <dt>ID</dt>
          <dd class="mono">{drain.id}</dd>
        </dl>
      </Card>
      {#if !drain.undrain || report.services.length || report.warnings.length}
        <Card
          title="Services"
          description="Where the traffic goes, and the responses before and during the drain."
          flush
        >
          <Services {report} />
        </Card>
      {/if}
    {/if}
  </Load>
</Page>

<style>
  progress {
    accent-color: var(--accent-solid);
  }
</style>
