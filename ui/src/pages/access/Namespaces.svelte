<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { api, listAll, segment } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { ListNamespacesResponse } from "../../api/types";
  import { act } from "../../components/action.svelte";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import Field from "../../components/Field.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { href, navigate, scope } from "../../shell/router.svelte";
  import Description from "./Description.svelte";

  // The page is created again when the tenant changes. An open dialog keeps its own tenant.
  const { tenant } = scope;
  const path = `/tenants/${segment(tenant)}/namespaces`;
  const namespaces = query(() => listAll(path, {}, (page: ListNamespacesResponse) => page.namespaces), {
    on: ["namespace", "binding"],
  });
  let draft = $state({ name: "", description: "" });

  function create(): void {
    draft = { name: "", description: "" };
    void act({
      title: `Create a namespace in ${tenant}`,
      confirm: "Create",
      form,
      command: () =>
        cli(
          "namespace",
          "create",
          draft.name || "NAME",
          scopeFlags({ tenant }),
          !!draft.description && ["--description", draft.description],
        ),
      run: () => api.post(path, { namespace: draft }),
      done: "The namespace was created.",
    });
  }

  async function remove(name: string): Promise<void> {
    const deleted = await act({
      title: `Delete the namespace ${name} of ${tenant}?`,
      text: "The namespace must be empty. The histories of its deleted records are destroyed, which cannot be undone.",
      confirm: "Delete",
      destructive: true,
      command: () => cli("namespace", "delete", name, scopeFlags({ tenant })),
      run: () => api.delete(`${path}/${segment(name)}`),
      done: "The namespace was deleted.",
    });
    if (deleted && name === scope.namespace) navigate(href(["access"], { namespace: "" }), { replace: true });
  }
</script>

{#snippet form()}
  <Field label="Name" hint="Lowercase letters, digits and hyphens."><input required bind:value={draft.name} /></Field>
  <Field label="Description"><input bind:value={draft.description} /></Field>
{/snippet}

<Card title="Namespaces of {tenant}" flush>
  {#snippet actions()}
    {#if may("create", "namespace")}<button onclick={create}>Create namespace</button>{/if}
  {/snippet}
  <Load query={namespaces}>
    {#snippet children(rows)}
      <Table label="Namespaces" columns={["Name", "Actions"]} {rows} key={(row) => row.name}>
        {#snippet cells(row)}
          <td>
            <a href={href(["services"], { namespace: row.name })}><Name value={row.name} /></a>
            <Description text={row.description} />
          </td>
          <td class="actions">
            {#if row.name !== "default" && may("delete", "namespace", row.name, { namespace: row.name })}
              <button class="small" aria-label="Delete {row.name}" onclick={() => remove(row.name)}>Delete</button>
            {/if}
          </td>
        {/snippet}
        {#snippet empty()}
          <Empty title="You cannot see any namespace">Ask an administrator of the tenant for a role.</Empty>
        {/snippet}
      </Table>
    {/snippet}
  </Load>
</Card>
