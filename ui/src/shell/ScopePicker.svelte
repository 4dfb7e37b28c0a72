<script lang="ts">
  import { listAll, segment } from "../api/http";
  import { query } from "../api/query.svelte";
  import { session } from "../api/session.svelte";
  import type { ListNamespacesResponse, ListTenantsResponse } from "../api/types";
  import { visible } from "../components/format";
  import { followRegions, regions } from "../remote/regions.svelte";
  import { href, navigate, remoteRegion, route, scope, withParams } from "./router.svelte";

  const tenants = query(() => listAll("/tenants", {}, (page: ListTenantsResponse) => page.tenants), { on: ["tenant"] });
  const namespaces = query(
    () =>
      listAll(`/tenants/${segment(scope.tenant)}/namespaces`, {}, (page: ListNamespacesResponse) => page.namespaces),
    { on: ["namespace"] },
  );

  function choices(list: { name: string }[] | undefined, selected: string): string[] {
    const names = (list ?? []).map(({ name }) => name);
    return names.includes(selected) ? names : [selected, ...names];
  }

  const open = (tenant: string, namespace: string, replace = false): void =>
    navigate(href([route.page], { tenant, namespace, tab: !route.rest.length && route.param("tab") }), { replace });

  // A user who is limited to other namespaces starts in the first of them.
  $effect(() => {
    const names = namespaces.data?.map(({ name }) => name) ?? [];
    if (route.has("namespace") || route.rest.length || !names.length || names.includes("default")) return;
    open(scope.tenant, names[0], true);
  });

  followRegions();
  const others = $derived(
    !remoteRegion() || regions.others.some(({ region }) => region === remoteRegion())
      ? regions.others
      : [...regions.others, { region: remoteRegion(), state: "" }],
  );

  function switchRegion({ currentTarget: select }: { currentTarget: HTMLSelectElement }): void {
    navigate(withParams({ region: select.value }));
    select.value = remoteRegion(); // an editor with unsaved text can refuse to be left
  }
</script>

{#if others.length}
  <label>
    <span class="muted">Region</span>
    <select value={remoteRegion()} onchange={switchRegion}>
      <option value="">{session.user?.region} (local)</option>
      {#each others as { region, state } (region)}
        <option value={region}>{visible(region)}{state && ` (${state})`}</option>
      {/each}
    </select>
  </label>
{/if}
<label>
  <span class="muted">Tenant</span>
  <select bind:value={() => scope.tenant, (tenant) => open(tenant, "default")}>
    {#each choices(tenants.data, scope.tenant) as name (name)}<option>{name}</option>{/each}
  </select>
</label>
<label>
  <span class="muted">Namespace</span>
  <select bind:value={() => scope.namespace, (namespace) => open(scope.tenant, namespace)}>
    {#each choices(namespaces.data, scope.namespace) as name (name)}<option>{name}</option>{/each}
  </select>
</label>

<style>
  label {
    display: flex;
    align-items: center;
    gap: 8px;
    min-width: 0;
  }
  select {
    min-width: 0;
    max-width: 180px;
  }
  @media (width > 860px) {
    label {
      margin-right: 8px;
    }
  }
  @media (width <= 860px) {
    select {
      padding-inline: 2px 0;
    }
    span {
      position: absolute;
      clip-path: inset(50%);
    }
  }
</style>
