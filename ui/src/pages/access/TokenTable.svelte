<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { api, segment } from "../../api/http";
  import { session } from "../../api/session.svelte";
  import type { Token } from "../../api/types";
  import { act } from "../../components/action.svelte";
  import Badge from "../../components/Badge.svelte";
  import { cli, withInput } from "../../components/cli";
  import Field from "../../components/Field.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import Description from "./Description.svelte";
  import { wholeRegion } from "./permissions";
  import { builtInRoles, listRoles, reach, tenantFlags, type Role } from "./rbac";

  let { label, rows }: { label: string; rows: Token[] } = $props();

  const isOwn = (token: Token): boolean => token.accessor === session.user?.accessor;
  const isExpired = (token: Token): boolean => !!token.expires && Date.parse(token.expires) < Date.now();

  function revoke(token: Token): void {
    const { tenant, name, accessor, login } = token;
    const own = isOwn(token) ? "You are signed in with it, so you will be signed out. " : "";
    const home = token.home || token.origin;
    const regions = home
      ? ` This applies only to this region: to revoke it everywhere, revoke it in ${home}.`
      : token.regions.length
        ? ` This also applies to ${token.regions.join(", ")}.`
        : "";
    // The accessor cannot select a newer token of the same name, or the user's other logins.
    void act({
      title: login ? `Revoke this login of ${name}?` : `Revoke the token ${name}?`,
      text: `${own}It stops working immediately, and its open streams end. Its bindings are kept.${regions}`,
      confirm: "Revoke",
      destructive: true,
      command: () => cli("token", "revoke", accessor, tenantFlags(tenant)),
      run: () => api.delete(`/tokens/${segment(accessor)}`, { tenant }),
      done: login ? "The login was revoked." : "The token was revoked.",
    });
  }

  let roles = $state.raw<Role[]>([]);
  let draft = $state({ role: "", namespaces: "", name: "", tenant: "" });

  async function grant({ tenant, name }: Token): Promise<void> {
    const all = await listRoles().catch(() => builtInRoles);
    roles = all.filter((role) => [undefined, tenant, wholeRegion].includes(role.tenant));
    draft = { role: "reader", namespaces: "", name, tenant };
    const fields = () => {
      const namespaces = draft.namespaces.split(/[\s,]+/).filter(Boolean);
      return { roles: [draft.role], subjects: [{ token: name }], ...(namespaces.length > 0 && { namespaces }) };
    };
    await act({
      title: `Grant a role to the token ${name}`,
      text: "This creates a binding. You can grant only permissions that you have.",
      confirm: "Grant",
      form,
      command: () =>
        withInput(
          cli("put", "binding", draft.name || "NAME", tenantFlags(tenant), "--create", "-f", "-"),
          `${JSON.stringify(fields())}\n`,
        ),
      run: () =>
        api.put("/resources", { resource: { binding: { tenant, name: draft.name, ...fields() } }, create_only: true }),
      done: "The binding was created.",
    });
  }
</script>

{#snippet form()}
  <Field label="Role">
    <select bind:value={draft.role}>
      {#each new Set(roles.map(({ name }) => name)) as name (name)}<option>{name}</option>{/each}
    </select>
    <small class="muted"><Name value={roles.find(({ name }) => name === draft.role)?.description ?? ""} /></small>
  </Field>
  {#if draft.tenant !== wholeRegion}
    <Field label="Namespaces" hint="Separate them with commas.">
      <input placeholder="The whole tenant" bind:value={draft.namespaces} />
    </Field>
  {/if}
  <Field label="Name of the binding"><input required bind:value={draft.name} /></Field>
{/snippet}

<Table
  {label}
  columns={["Name", "Roles", "Belongs to", "Regions", "Expires", "Created", "Actions"]}
  {rows}
  key={(row) => row.accessor}
>
  {#snippet cells(row)}
    {const where = $derived({ tenant: row.tenant })}
    <td class="title">
      <strong><Name value={row.name} /></strong>
      {#if isOwn(row)}<Badge tone="info">yours</Badge>{/if}
      <p class="muted"><span class="visually-hidden">Accessor</span> <code>{row.accessor}</code></p>
      <Description text={row.description} />
    </td>
    <td>
      <div class="row">
        {#each new Set(row.roles.map(({ role }) => role)) as role (role)}
          <Badge>{role}</Badge>
        {:else}
          <Badge tone="warning">No binding</Badge>
        {/each}
      </div>
    </td>
    <td class="nowrap">{reach(where)}</td>
    <td>{[row.origin || session.user?.region, ...row.regions].join(", ")}</td>
    <td>
      {#if isExpired(row)}<Badge tone="bad">expired</Badge>{:else}<Time value={row.expires} absent="Never" />{/if}
    </td>
    <td>
      <Time value={row.created} />
      {#if row.creator && !row.login}<p class="muted nowrap">by <Name value={row.creator} /></p>{/if}
    </td>
    <td class="actions">
      {#if !row.login && !row.roles.length && may("create", "binding", row.name, where)}
        <button class="small" aria-label="Grant a role to {row.name}" onclick={() => grant(row)}>Grant a role</button>
      {/if}
      {#if may("delete", "token", row.name, where)}
        <button class="small" aria-label="Revoke {row.name}" onclick={() => revoke(row)}>Revoke</button>
      {/if}
    </td>
  {/snippet}
</Table>

<style>
  .title {
    min-width: 180px;
  }
  p {
    font-size: 13px;
  }
  .row {
    gap: 4px;
  }
</style>
