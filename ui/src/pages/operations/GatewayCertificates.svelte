<script lang="ts">
  import { maySome } from "../../api/access.svelte";
  import { listOf, noneTitle } from "../../api/lists";
  import { query } from "../../api/query.svelte";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import Limited from "../../components/Limited.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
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
        columns={["Name", "Valid for", "State", "Expires", "Renewal"]}
        rows={all.toSorted((a, b) => (a.expires ?? "").localeCompare(b.expires ?? ""))}
        key={({ name }) => name}
      >
        {#snippet cells({ name, names, expires = "", acme, status, origin })}
          {const onSchedule = $derived(!status?.last_error && Date.parse(status?.renew_at ?? "") > Date.now())}
          <td><a href={href(["resources", kind, name])}><Name value={name} /></a></td>
          <td><Name value={(expires ? names : (acme?.hosts ?? [])).join(", ")} /></td>
          {#if expires}
            <Expiry {expires} soon={!onSchedule && Date.parse(expires) - Date.now() < soon} />
          {:else}
            <td><Badge tone="warning">not issued</Badge></td>
            <td></td>
          {/if}
          <td class="renewal">
            {#if origin}
              By region <Name value={origin} />
            {:else if !acme}
              Manual
            {:else if status?.state === "ACME_STATE_FAILED"}
              <Badge tone="bad">failed</Badge>
              {#if status.next_attempt}Retry <Time value={status.next_attempt} />{/if}
            {:else if status?.state === "ACME_STATE_ISSUED"}
              Automatic, <Time value={status.renew_at} />
            {:else}
              {status?.state === "ACME_STATE_ORDERING" ? "Ordering" : "Pending"}
            {/if}
            {#if status?.last_error}<div><small class="muted"><Name value={status.last_error} /></small></div>{/if}
          </td>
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

<style>
  .renewal {
    width: 35%;
  }
</style>
