<script lang="ts">
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { WhoAmIResponse } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import Check from "./Check.svelte";
  import { builtInRoles, reach } from "./rbac";

  // A caller who may not list bindings is not told when they change.
  const caller = query(() => api.get<WhoAmIResponse>("/whoami"), { on: ["binding"], poll: 5000 });

  const methods: Record<string, string> = {
    token: "API token",
    oidc: "Single sign-on",
    kubernetes: "Kubernetes service account",
    certificate: "Client certificate",
    loopback: "Loopback connection, without a credential",
    dev: "Development server, without a credential",
  };
</script>

<Load query={caller}>
  {#snippet children(user)}
    <div class="grid wide">
      <Card title="Your identity">
        <dl class="facts">
          <dt>Name</dt>
          <dd><Name value={user.name} /></dd>
          <dt>Signed in by</dt>
          <dd>{methods[user.method] ?? user.method}</dd>
          <dt>Region</dt>
          <dd><Name value={user.region} /></dd>
          {#if user.tenant}
            <dt>Tenant</dt>
            <dd><Name value={user.tenant} /></dd>
          {/if}
          {#if user.groups.length}
            <dt>Groups</dt>
            <dd>
              {#each user.groups as group, index (index)}<p><Name value={group} /></p>{/each}
            </dd>
          {/if}
          {#if user.accessor}
            <dt>Accessor</dt>
            <dd><code>{user.accessor}</code></dd>
            <dt>Expires</dt>
            <dd><Time value={user.expires} absent="Never" /></dd>
          {/if}
        </dl>
      </Card>
      <Card title="Your roles" flush>
        <Table
          label="Your roles"
          columns={["Role", "Applies to", "Binding"]}
          rows={user.roles}
          key={(_, index) => index}
        >
          {#snippet cells(grant)}
            {const description = $derived(builtInRoles.find(({ name }) => name === grant.role)?.description)}
            <td>
              <strong><Name value={grant.role} /></strong>
              {#if description}<p class="muted">{description}</p>{/if}
            </td>
            <td><Name value={reach(grant)} /></td>
            <td>
              <Name value={grant.binding} />
              {#if grant.built_in}<Badge>built-in</Badge>{/if}
            </td>
          {/snippet}
          {#snippet empty()}
            <Empty title="You have no roles">
              Ask an administrator for a binding that names you or one of your groups.
            </Empty>
          {/snippet}
        </Table>
      </Card>
    </div>
  {/snippet}
</Load>
<Check />
