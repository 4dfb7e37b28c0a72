<script lang="ts">
  import { maySome } from "../../api/access.svelte";
  import type { KindInfo } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import { pluralTitle, resourceHref, targetOf, placeOf } from "../../editor/kinds";
  import { scope } from "../../shell/router.svelte";

  let { kinds }: { kinds: KindInfo[] } = $props();

  const listable = $derived(kinds.filter((kind) => maySome("list", kind.name, placeOf(targetOf(kind))) !== false));
  const groups = $derived(
    [
      { scope: "namespace", title: `In the namespace ${scope.namespace}` },
      { scope: "tenant", title: `In the tenant ${scope.tenant}` },
      { scope: "region", title: "In the region" },
    ]
      .map(({ scope, title }) => ({ title, members: listable.filter((kind) => kind.scope === scope) }))
      .filter(({ members }) => members.length),
  );
</script>

{#each groups as { title, members } (title)}
  <Card {title}>
    <ul>
      {#each members as kind (kind.name)}
        <li>
          <a href={resourceHref(targetOf(kind))}>
            <strong>{pluralTitle(kind)}</strong>
            <code class="muted">kind: {kind.name}</code>
          </a>
        </li>
      {/each}
    </ul>
  </Card>
{:else}
  <Empty title="You may not list any kind here">
    Select another tenant or namespace, or ask an administrator for a role.
  </Empty>
{/each}

<style>
  ul {
    display: grid;
    grid-template-columns: repeat(auto-fill, minmax(190px, 1fr));
    gap: 10px;
    margin: 0;
    padding: 0;
    list-style: none;
  }
  a {
    display: grid;
    padding: 10px 14px;
    border: 1px solid var(--border);
    border-radius: var(--radius);
    text-decoration: none;
  }
  a:hover {
    border-color: var(--accent);
    background: var(--subtle);
  }
</style>
