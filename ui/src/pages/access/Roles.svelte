<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { query } from "../../api/query.svelte";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import Limited from "../../components/Limited.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { href } from "../../shell/router.svelte";
  import Check from "./Check.svelte";
  import Description from "./Description.svelte";
  import { tenantsFor, wholeRegion } from "./permissions";
  import { listBindings, listRoles, reach, resourceHref, subjectWords } from "./rbac";
  import Rules from "./Rules.svelte";

  const roles = query(listRoles, { on: ["role"], keep: true });
  const bindings = query(listBindings, { on: ["binding"], keep: true });
  const seesBindings = $derived(tenantsFor("list", "binding").length > 0);
</script>

{#snippet create(kind: string)}
  {#each tenantsFor("create", kind) as tenant (tenant)}
    {const regionWide = $derived(tenant === wholeRegion)}
    <a class="button" href={href(["resources", kind], { new: true, "region-wide": regionWide })}>
      Create {regionWide ? "region-wide" : ""}
      {kind}
    </a>
  {/each}
{/snippet}

{#snippet title(kind: string, row: { tenant?: string; name: string; description: string })}
  <td class="title">
    {#if row.tenant && may("get", kind, row.name, { tenant: row.tenant })}
      <a href={resourceHref(kind, row.tenant, row.name)}><Name value={row.name} /></a>
    {:else}
      <strong><Name value={row.name} /></strong>
    {/if}
    <Description text={row.description} />
  </td>
{/snippet}

{#snippet edit(kind: string, { tenant, name }: { tenant?: string; name: string })}
  <td class="actions">
    {#if tenant && may("put", kind, name, { tenant }) && may("get", kind, name, { tenant })}
      <a class="button small" aria-label="Edit the {kind} {name}" href={resourceHref(kind, tenant, name)}>Edit</a>
    {/if}
  </td>
{/snippet}

<Check others={seesBindings} />

{#if seesBindings}
  <Card title="Bindings" description="A binding grants roles to tokens, users and groups." flush>
    {#snippet actions()}{@render create("binding")}{/snippet}
    <Limited kind="binding" />
    <Load query={bindings}>
      {#snippet children(rows)}
        <Table
          label="Bindings"
          columns={["Name", "Subjects", "Roles and services", "Applies to", "Actions"]}
          {rows}
          key={(row) => `${row.tenant}/${row.name}`}
        >
          {#snippet cells(row)}
            {@render title("binding", row)}
            <td>
              {#each row.subjects.map(subjectWords) as [type, name], index (index)}
                <p><span class="muted">{type}</span> <Name value={name} /></p>
              {/each}
            </td>
            <td>
              <div class="row">
                {#each row.roles as role, index (index)}<Badge>{role}</Badge>{/each}
                {#each row.services as service, index (index)}<Badge tone="info">runs as {service}</Badge>{/each}
              </div>
            </td>
            <td><Name value={reach(row)} /></td>
            {@render edit("binding", row)}
          {/snippet}
          {#snippet empty()}
            <Empty title="There are no bindings">
              A token or a user has no permissions until a binding grants it a role.
            </Empty>
          {/snippet}
        </Table>
      {/snippet}
    </Load>
  </Card>
{/if}

<Card title="Roles" description="A request is allowed if any rule of a granted role matches it." flush>
  {#snippet actions()}{@render create("role")}{/snippet}
  <Limited kind="role" />
  <Load query={roles}>
    {#snippet children(rows)}
      <Table
        label="Roles"
        columns={["Name", "Allows", "Defined in", "Actions"]}
        {rows}
        key={(row) => `${row.tenant ?? ""}/${row.name}`}
      >
        {#snippet cells(row)}
          {@render title("role", row)}
          <td><Rules rules={row.rules} /></td>
          <td class="nowrap">
            {#if row.tenant}{reach({ tenant: row.tenant })}{:else}<Badge>built-in</Badge>{/if}
          </td>
          {@render edit("role", row)}
        {/snippet}
      </Table>
    {/snippet}
  </Load>
</Card>

<style>
  td {
    vertical-align: top;
  }
  td.actions {
    padding-top: 6px;
  }
  .title {
    width: 30%;
    min-width: 160px;
  }
  .row {
    gap: 4px;
  }
</style>
