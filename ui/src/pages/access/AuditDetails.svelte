<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { AuditEntry, ListKindsResponse } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import { href, scope, withParams } from "../../shell/router.svelte";
  import { localTime, outcomeOf, readEntry, tones } from "./audit";
  import { auditScopes, wholeRegion } from "./permissions";

  let { id }: { id: string } = $props();

  const widest = $derived(auditScopes()[0]);
  const found = query(() => readEntry(id, widest));
  const kinds = query(() => api.get<ListKindsResponse>("/kinds"));

  const facts = (entry: AuditEntry): [string, string][] =>
    Object.entries({
      Time: `${localTime(entry.time)} (${entry.time})`,
      "Node's clock": localTime(entry.clock),
      Who: entry.actor || "Not signed in",
      "Token accessor": entry.accessor,
      "Client address": entry.client,
      Protocol: entry.protocol,
      "Forwarded from": entry.origin,
      "Forwarded to": entry.home,
      Method: entry.method,
      Verb: entry.verb,
      Kind: entry.kind,
      Names: entry.names.join("\n"),
      Tenant: entry.tenant,
      Namespace: entry.namespace,
      Reason: entry.reason,
      Revision: entry.revision,
      "Calls summarized": entry.dropped,
      "Request ID": entry.request_id,
      Node: entry.node,
      Sequence: entry.sequence,
      Hash: entry.hash,
    }).filter(([label, value]) => value && (value !== "0" || label === "Names"));

  const related = (filters: Record<string, string>): string => href(["access"], { tab: "audit", ...filters });

  /** Returns the URL of the history of the one resource that an entry is about, if the user may see it. */
  function history(entry: AuditEntry): string | undefined {
    const {
      kind,
      names: [name, ...others],
    } = entry;
    const regionWide = entry.tenant === wholeRegion;
    const where = { tenant: entry.tenant || scope.tenant, namespace: entry.namespace || "default" };
    const written = outcomeOf(entry) === "succeeded" && name && !others.length;
    if (!written || !kinds.data?.kinds.some((known) => known.name === kind) || !may("list", kind, name, where))
      return undefined;
    return href(["resources", kind, name], regionWide ? { "region-wide": true } : where);
  }

  /** The link that opened this view is gone, so the keyboard continues here. */
  function arrive(link: HTMLElement): void {
    scrollTo(0, 0);
    link.focus({ preventScroll: true });
  }
</script>

<Card title="Audit entry">
  {#snippet actions()}
    <a class="button" href={withParams({ entry: "" })} {@attach arrive}>Back to the log</a>
  {/snippet}
  <Load query={found}>
    {#snippet children(entry)}
      {#if entry}
        {const outcome = $derived(outcomeOf(entry))}
        {const changes = $derived(history(entry))}
        <div class="stack">
          <dl class="facts">
            <dt>Outcome</dt>
            <dd>
              <Badge tone={tones[outcome]}>{outcome}</Badge>
              {#if !["ok", outcome].includes(entry.outcome)}<code>{entry.outcome}</code>{/if}
            </dd>
            {#each facts(entry) as [label, value] (label)}
              <dt>{label}</dt>
              <dd>
                {#each value.split("\n") as line, index (index)}<p><Name value={line} /></p>{/each}
              </dd>
            {/each}
          </dl>
          <div class="row">
            {#if changes}<a class="button small" href={changes}>See what changed</a>{/if}
            {#if entry.actor}<a class="button small" href={related({ actor: entry.actor })}>
                Entries of this caller
              </a>{/if}
            {#if entry.request_id}<a class="button small" href={related({ call: entry.request_id })}>
                Entries of this call
              </a>{/if}
          </div>
        </div>
      {:else}
        <Empty title="This entry was not found">
          Its node may be unavailable, retention may have deleted it, or it belongs to another tenant.
        </Empty>
      {/if}
    {/snippet}
  </Load>
</Card>
