<script lang="ts">
  import { maySome } from "../../api/access.svelte";
  import { listOf, noneTitle } from "../../api/lists";
  import { query } from "../../api/query.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import Limited from "../../components/Limited.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import StaleCopies from "../../editor/StaleCopies.svelte";
  import { href, inScope, scope } from "../../shell/router.svelte";
  import Expiry from "./Expiry.svelte";

  const kind = "certificate";
  const soon = 30 * 86_400_000;
  const certificates = query(() => listOf(kind, { ...scope }), {
    on: (change) => change.kind === kind && inScope(change),
    poll: 60_000,
  });
</script>

<Card title="Gateway certificates" description="In {scope.tenant}/{scope.namespace}, by expiry." flush>
  {#snippet actions()}
    {#if maySome("put", kind)}<a class="button" href={href(["resources", kind], { new: true })}>Add certificate</a>{/if}
  {/snippet}
  <Limited {kind} />
  <StaleCopies {kind} rows={certificates.data} />
  <Load query={certificates}>
    {#snippet children(all)}
      <Table
        label="Gateway certificates"
        columns={["Name", "Valid for", "State", "Expires"]}
        rows={all.toSorted((a, b) => (a.expires ?? "").localeCompare(b.expires ?? ""))}
        key={({ name }) => name}
      >
        {#snippet cells({ name, names, expires = "" })}
          <td><a href={href(["resources", kind, name])}><Name value={name} /></a></td>
          <td><Name value={names.join(", ")} /></td>
          <Expiry {expires} soon={Date.parse(expires) - Date.now() < soon} />
        {/snippet}
        {#snippet empty()}
          <Empty title={noneTitle("certificate", "certificates")}>
            Add one to serve HTTPS from a gateway, or select another namespace.
          </Empty>
        {/snippet}
      </Table>
    {/snippet}
  </Load>
</Card>
