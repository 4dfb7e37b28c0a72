<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { api, listAll, segment } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { ListTenantsResponse } from "../../api/types";
  import { act } from "../../components/action.svelte";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { cli } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import Field from "../../components/Field.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { href, navigate, scope } from "../../shell/router.svelte";
  import Description from "./Description.svelte";
  import Namespaces from "./Namespaces.svelte";
  import Quota from "./Quota.svelte";

  const tenants = query(() => listAll("/tenants", {}, (page: ListTenantsResponse) => page.tenants), { on: ["tenant"] });
  let draft = $state({ name: "", description: "" });

  function create(): void {
    draft = { name: "", description: "" };
    void act({
      title: "Create a tenant",
      confirm: "Create",
      form,
      command: () =>
        cli("tenant", "create", draft.name || "NAME", !!draft.description && ["--description", draft.description]),
      run: () => api.post("/tenants", { tenant: draft }),
      done: "The tenant was created.",
    });
  }

  async function remove(name: string): Promise<void> {
    const deleted = await act({
      title: `Delete the tenant ${name}?`,
      text: "The tenant must be empty, and have no namespace other than default. Its tokens and histories are destroyed.",
      confirm: "Delete",
      destructive: true,
      retype: name,
      command: () => cli("tenant", "delete", name),
      run: () => api.delete(`/tenants/${segment(name)}`),
      done: "The tenant was deleted.",
    });
    if (deleted && name === scope.tenant) navigate(href(["access"], { tenant: "", namespace: "" }), { replace: true });
  }
</script>

{#snippet form()}
  <Field label="Name" hint="Lowercase letters, digits and hyphens."><input required bind:value={draft.name} /></Field>
  <Field label="Description"><input bind:value={draft.description} /></Field>
{/snippet}

<div class="grid wide">
  <Card title="Tenants" description="Select a tenant to see its namespaces and its quota." flush>
    {#snippet actions()}
      {#if may("create", "tenant")}<button class="primary" onclick={create}>Create tenant</button>{/if}
    {/snippet}
    <Load query={tenants}>
      {#snippet children(rows)}
        <Table label="Tenants" columns={["Name", "Actions"]} {rows} key={(row) => row.name}>
          {#snippet cells(row)}
            <td>
              <a href={href(["access"], { tenant: row.name, namespace: "" })}><Name value={row.name} /></a>
              {#if row.name === scope.tenant}<Badge tone="info">selected</Badge>{/if}
              <Description text={row.description} />
            </td>
            <td class="actions">
              {#if row.name !== "default" && may("delete", "tenant", row.name, { tenant: row.name })}
                <button class="small" aria-label="Delete {row.name}" onclick={() => remove(row.name)}>Delete</button>
              {/if}
            </td>
          {/snippet}
          {#snippet empty()}
            <Empty title="You cannot see any tenant">Ask an administrator for a role.</Empty>
          {/snippet}
        </Table>
      {/snippet}
    </Load>
  </Card>
  {#if tenants.data?.some(({ name }) => name === scope.tenant)}
    <div class="stack"><Namespaces /><Quota /></div>
  {/if}
</div>

<style>
  .grid {
    align-items: start;
  }
</style>
