<script lang="ts">
  import { may, maySome } from "../api/access.svelte";
  import { api, ApiError, listAll, segment } from "../api/http";
  import { query } from "../api/query.svelte";
  import type { ListOverridesResponse, Override } from "../api/types";
  import { act } from "../components/action.svelte";
  import { cli, scopeFlags } from "../components/cli";
  import ErrorNote from "../components/ErrorNote.svelte";
  import Name from "../components/Name.svelte";
  import Time from "../components/Time.svelte";
  import { scope } from "../shell/router.svelte";

  /** Without `name`, all overrides of the kind in the namespace are shown. */
  let { kind, name = "" }: { kind: string; name?: string } = $props();

  async function list(): Promise<Override[]> {
    try {
      return await listAll("/overrides", { ...scope }, (page: ListOverridesResponse) => page.overrides);
    } catch (error) {
      if (ApiError.from(error).kind === "not-found") return []; // the page itself reports a missing namespace
      throw error;
    }
  }
  const wanted = $derived(["config", "flag"].includes(kind) && maySome("list", kind));
  const all = query(() => (wanted ? list() : undefined), { on: ["override"] });
  const shown = $derived((all.data ?? []).filter((row) => row.kind === kind && (!name || row.name === name)));

  function end(row: Override): Promise<boolean> {
    const { tenant, namespace } = row;
    return act({
      title: `End the override of ${row.name}?`,
      text: "Applications in this region receive the stored value again.",
      confirm: "End override",
      command: () => cli("override", "delete", scopeFlags(row), row.name.startsWith("-") && "--", kind, row.name),
      run: () => api.delete(`/overrides/${kind}/${segment(row.name)}`, { tenant, namespace }),
      done: "The override has ended.",
    });
  }
</script>

{#if all.error && all.error.kind !== "unavailable"}<ErrorNote error={all.error} />{/if}
{#each shown as row (row.name)}
  <div class="note warning row">
    <span>
      <strong><Name value={row.name} /></strong> has an override in this region:
      <code><Name value={row.summary} /></code>, set by <Name value={row.author} />. It expires
      <Time value={row.expires} />. This page edits the stored value.
    </span>
    {#if may("put", kind, row.name)}<button class="small" onclick={() => end(row)}>End override</button>{/if}
  </div>
{/each}
