<script lang="ts">
  import { maySome, limitOf } from "../../api/access.svelte";
  import { api, segment } from "../../api/http";
  import { listResources } from "../../api/lists";
  import { query } from "../../api/query.svelte";
  import type { KindInfo, ListResourcesResponse, Route } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import { count, visible } from "../../components/format";
  import Limited from "../../components/Limited.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Page from "../../components/Page.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { concerns, noun, pluralTitle, resourceHref, targetOf } from "../../editor/kinds";
  import { versionOf } from "../../editor/read";
  import StaleCopies from "../../editor/StaleCopies.svelte";
  import type { Version } from "../../editor/types";
  import { route, scope, setParams } from "../../shell/router.svelte";
  import { changesAddresses, restoreAddresses } from "../traffic/addresses";
  import { contains, pathOfRoute } from "../traffic/paths";
  import RouteCells, { routeColumns } from "../traffic/RouteCells.svelte";

  interface Props {
    kind: KindInfo;
    trail: { title: string; href: string }[];
    /** Limits the list to the records of another region, and makes it read-only. */
    home?: string;
    link?: (name: string) => string;
  }
  let { kind, trail, home, link }: Props = $props();

  const all = $derived(targetOf(kind));
  const tenant = $derived(all.tenant);
  const namespace = $derived(all.namespace);
  const filter = $derived(route.param("q"));

  // A list contains whole resources, so further pages are read only on request.
  let pages = $state(2);

  type Row = Version & { route?: Route };
  const ofRoutes = $derived(kind.name === "route");
  const filterLabel = $derived(ofRoutes ? "Filter by name, host, path or destination" : "Filter by name");
  const withAddresses = $derived(ofRoutes && maySome("list", "service", { tenant, namespace }));

  const routesOf = (rows: { route?: Route }[] = []): Route[] => rows.flatMap(({ route }) => route ?? []);

  async function list(tenant: string, namespace: string, pages: number): Promise<{ rows: Row[]; more: boolean }> {
    let more = false;
    const found = await listResources(kind.name, { tenant, namespace }, async (prefix) => {
      const part = [];
      let page_token = "";
      do {
        const params = { tenant, namespace, prefix, page_size: 5000, page_token };
        const page = await api.get<ListResourcesResponse>(`/resources/${segment(kind.name)}`, params);
        part.push(...page.resources);
        page_token = page.next_page_token;
      } while (page_token && --pages > 0);
      more ||= !!page_token;
      return part;
    });
    if (withAddresses) await restoreAddresses(routesOf(found), { tenant, namespace });
    return {
      rows: found
        .map((resource) => ({ ...versionOf(kind, resource), route: resource.route }))
        .filter(({ region }) => !home || region === home),
      more,
    };
  }

  const resources = query(() => (withAddresses === undefined ? undefined : list(tenant, namespace, pages)), {
    on: (change): boolean => concerns(all, change) || changesAddresses(change, routesOf(resources.data?.rows)),
  });
  const text = $derived(filter.trim().toLowerCase());
  const matches = ({ name, route }: Row): boolean =>
    route ? contains(pathOfRoute(route), text) : name.toLowerCase().includes(text);
  const mayCreate = $derived(
    !home && maySome(kind.conditional_put ? "create" : "put", kind.name, { tenant, namespace }),
  );
</script>

<Page
  title={tenant === "*" ? `Region-wide ${kind.plural}` : pluralTitle(kind)}
  description={home && `Only those whose home is ${visible(home)}.`}
  {trail}
>
  {#snippet actions()}
    {#if mayCreate}<a class="button primary" href={resourceHref(all, true)}>New {noun(kind)}</a>{/if}
  {/snippet}
  <div class="row">
    <input
      type="search"
      aria-label={filterLabel}
      placeholder={filterLabel}
      bind:value={() => filter, (q) => setParams({ q })}
    />
    {#if kind.region_wide && maySome("list", kind.name, { tenant: "*", namespace })}
      <select aria-label="Scope" bind:value={() => tenant === "*", (wide) => setParams({ "region-wide": wide })}>
        <option value={false}>Tenant {scope.tenant}</option>
        <option value={true}>Region-wide</option>
      </select>
    {/if}
  </div>
  <Limited kind={kind.name} where={{ tenant, namespace }} />
  <StaleCopies kind={kind.name} rows={resources.data?.rows} />
  <Card flush>
    <Load query={resources}>
      {#snippet children({ rows, more })}
        <Table
          label={pluralTitle(kind)}
          columns={["Name", ...(ofRoutes ? routeColumns : []), "Home", ">Revision", "Changed", "Author", "Message"]}
          rows={rows.filter(matches)}
          key={(row) => row.name}
        >
          {#snippet cells(row)}
            <td>
              <a href={link?.(row.name) ?? resourceHref({ ...all, name: row.name })}><Name value={row.name} /></a>
            </td>
            {#if row.route}<RouteCells route={row.route} />{/if}
            <td class="nowrap">{row.region}</td>
            <td class="number">{row.revision}</td>
            <td><Time value={row.time} /></td>
            <td><Name value={row.author} /></td>
            <td class="muted"><Name value={row.message} /></td>
          {/snippet}
          {#snippet empty()}
            {#if rows.length}
              <Empty title="No {ofRoutes ? 'route' : 'name'} matches the filter">Try a shorter filter.</Empty>
            {:else if home}<Empty title="The copy has no {kind.plural} to show">
                Switch back to see the records of all homes.
              </Empty>
            {:else}
              <Empty
                title="There are no {kind.plural} {limitOf(kind.name, { tenant, namespace })
                  ? 'that you may list'
                  : 'here'}"
              >
                {#if mayCreate}
                  <a href={resourceHref(all, true)}>Start from an example</a>, or use <code>supercluster apply</code>.
                {:else}
                  Select another tenant or namespace.
                {/if}
              </Empty>
            {/if}
          {/snippet}
        </Table>
        {#if more}
          <p class="row muted">
            Only the first {count(rows.length, noun(kind), kind.plural)} are loaded.
            <button class="small" onclick={() => (pages *= 2)}>Load more</button>
          </p>
        {/if}
      {/snippet}
    </Load>
  </Card>
</Page>

<style>
  input {
    width: 320px;
  }
  p {
    padding: 10px 16px;
    border-top: 1px solid var(--border);
  }
</style>
