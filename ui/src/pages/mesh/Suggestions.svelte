<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { Intention, SuggestIntentionsResponse } from "../../api/types";
  import { act } from "../../components/action.svelte";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags, withInput } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { scope } from "../../shell/router.svelte";

  const suggestions = query(() => api.get<SuggestIntentionsResponse>("/mesh/suggestions", { ...scope }), {
    on: ["intention"],
    poll: 5000,
  });
  const maxWarnings = 10;

  function create({ tenant, namespace, name, source, destination, action }: Intention): Promise<boolean> {
    const document = JSON.stringify({ kind: "intention", name, source, destination, action: "allow" });
    const intention = { tenant, namespace, name, source, destination, action };
    return act({
      title: `Allow ${source} to call ${destination}?`,
      text: `This creates the intention ${name}.`,
      confirm: "Allow",
      command: () => withInput(cli("apply", scopeFlags(intention), "-f", "-"), `${document}\n`),
      run: () => api.put("/resources", { resource: { intention }, create_only: true }),
      done: `Created the intention ${name}.`,
    });
  }
</script>

<Card title="Suggestions" description="Calls of the last 24 hours that no intention allows explicitly." flush>
  <Load query={suggestions}>
    {#snippet children({ intentions, warnings })}
      <Table
        label="Suggestions"
        columns={["Source", "Destination", "Actions"]}
        rows={intentions}
        key={({ name }) => name}
      >
        {#snippet cells(intention)}
          {const { name, source, destination } = $derived(intention)}
          <td><Name value={source} /></td>
          <td><Name value={destination} /></td>
          <td class="actions">
            {#if may("create", "intention", name)}
              <button class="small" aria-label="Allow {source} to call {destination}" onclick={() => create(intention)}>
                Allow
              </button>
            {/if}
          </td>
        {/snippet}
        {#snippet empty()}<Empty title="There is nothing to suggest" />{/snippet}
      </Table>
      {#if warnings.length}
        <div class="note warning">
          {#each warnings.slice(0, maxWarnings) as warning (warning)}<p><Name value={warning} /></p>{/each}
          {#if warnings.length > maxWarnings}
            <p><code>supercluster intention suggest</code> lists all {warnings.length} warnings.</p>
          {/if}
        </div>
      {/if}
    {/snippet}
  </Load>
</Card>
