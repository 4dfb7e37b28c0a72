<!-- Shows where a route or a forwarding listener sends its traffic. -->
<script lang="ts">
  import Name from "../../components/Name.svelte";
  import { href, scope } from "../../shell/router.svelte";
  import { anyOf, destinationName, shareText, type Destination, type Path } from "./paths";

  interface Props {
    path: Pick<Path, "branches" | "answer">;
    /** By default, a destination links to the page of its service. */
    link?: (to: Destination) => string;
  }
  let { path, link = (to) => href(["services", to.service], { namespace: to.namespace }) }: Props = $props();
</script>

{#each path.branches as branch, i (i)}
  <div>
    <a href={link(branch.to)}>
      <Name value={branch.addresses ? anyOf(branch.addresses) : destinationName(branch.to, scope.namespace)} />
    </a>
    {#if path.branches.length > 1 || branch.share < 1}<span class="muted nowrap">{shareText(branch)}</span>{/if}
  </div>
{/each}
{#if path.answer}<span class="muted"><Name value={path.answer} /></span>{/if}
