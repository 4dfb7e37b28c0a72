<script lang="ts">
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { ListFirewallEventsResponse } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { route, scope, setParams, withParams } from "../../shell/router.svelte";

  const limit = 200;
  const policy = $derived(route.param("policy"));
  const rule = $derived(route.param("rule"));
  const refused = $derived(route.has("blocked"));

  const events = query(
    () => api.get<ListFirewallEventsResponse>("/waf-events", { ...scope, policy, rule, refused, limit }),
    { poll: 1000, keep: true },
  );
</script>

<Card title="Firewall events" description="The last {limit} requests that matched a rule, newest first." flush>
  {#snippet actions()}
    <label class="row">
      <input type="checkbox" checked={refused} onchange={(e) => setParams({ blocked: e.currentTarget.checked })} />
      Only blocked
    </label>
    <input
      type="search"
      aria-label="Policy"
      placeholder="Policy"
      size="12"
      value={policy}
      oninput={(event) => setParams({ policy: event.currentTarget.value.trim() })}
    />
    <input
      type="search"
      aria-label="Rule ID"
      placeholder="Rule ID"
      inputmode="numeric"
      size="12"
      maxlength="9"
      value={rule}
      oninput={(event) => setParams({ rule: event.currentTarget.value.replace(/\D/g, "") })}
    />
  {/snippet}
  <Load query={events}>
    {#snippet children(response)}
      <Table
        label="Firewall events"
        columns={["Time", "Result", "Policy", "Client", "Request", "Rules"]}
        rows={response.events}
        key={(_, i) => i}
      >
        {#snippet cells(event)}
          <td><Time value={event.time} /></td>
          <td>
            <Badge tone={event.refused ? "bad" : "warning"}>
              {event.refused ? `blocked, ${event.status}` : "passed"}
            </Badge>
          </td>
          <td><a href={withParams({ policy: event.policy })}><Name value={event.policy} /></a></td>
          <td class="mono"><Name value={event.client} /></td>
          <td class="mono">
            <Name value="{event.method} {event.host}{event.path}" />
            <div class="muted"><Name value={event.request_id} /></div>
          </td>
          <td class="rules">
            {#each event.matches as match, i (i)}
              <div>
                <a class="mono" href={withParams({ rule: match.rule })}>{match.rule}</a>
                <Name value={match.message} />
                <div class="mono muted"><Name value={match.where + (match.value && `: ${match.value}`)} /></div>
              </div>
            {/each}
          </td>
        {/snippet}
        {#snippet empty()}
          {#if policy || rule || refused}
            <Empty title="No event matches">The filters require the whole policy name and rule ID.</Empty>
          {:else}
            <Empty
              title="No request has matched a rule since the servers started"
              command={cli("waf", scopeFlags({ tenant: scope.tenant }))}
            >
              To inspect requests, run the firewall and apply a policy of the kind <code>waf</code>.
            </Empty>
          {/if}
        {/snippet}
      </Table>
    {/snippet}
  </Load>
</Card>

<style>
  td {
    vertical-align: top;
  }
  .rules {
    min-width: 320px;
  }
  .rules > div + div {
    margin-top: 6px;
  }
  label {
    margin-right: 8px;
  }
</style>
