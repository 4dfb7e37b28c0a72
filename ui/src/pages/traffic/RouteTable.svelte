<script lang="ts">
  import type { Traffic } from "../../api/types";
  import { percent, rate } from "../../charts/format";
  import { duration } from "../../components/format";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { href, setParams } from "../../shell/router.svelte";
  import Destinations from "./Destinations.svelte";
  import type { Path } from "./paths";

  interface Props {
    paths: Path[];
    traffic: (path: Path) => Traffic | undefined;
    /** The user may see traffic metrics. */
    measured: boolean;
    /** The route whose charts are open. */
    charted: string;
  }
  let { paths, traffic, measured, charted }: Props = $props();

  const metrics = [">Requests", ">5xx", ">p50", ">p99", "Actions"];
</script>

<Table
  label="Routes"
  columns={["Route", "Matches", "Goes to", ...(measured ? metrics : [])]}
  rows={paths}
  key={(p) => p.id}
>
  {#snippet cells(path)}
    {const now = $derived(traffic(path))}
    <td>
      <a href={href(["resources", path.gateway ? "gateway" : "route", path.gateway ?? path.name])}>
        <Name value={path.name} />
      </a>
    </td>
    <td class="mono"><Name value={path.matches} /></td>
    <td><Destinations {path} /></td>
    {#if measured}
      <td class="number">{now ? rate(now.requests_per_second) : "–"}</td>
      <td class="number">{now?.requests_per_second ? percent(now.error_percent) : "–"}</td>
      <td class="number">{duration(now?.p50)}</td>
      <td class="number">{duration(now?.p99)}</td>
      <td class="actions">
        {#if !path.gateway && path.branches.length}
          <button
            class="small"
            aria-label="Charts of {path.name}"
            aria-expanded={charted === path.name}
            onclick={() => setParams({ route: charted === path.name ? "" : path.name })}
          >
            Charts
          </button>
        {/if}
      </td>
    {/if}
  {/snippet}
</Table>
