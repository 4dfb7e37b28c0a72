<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { api, segment } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { GetResourceResponse, Secret, SecretStatus } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import Load from "../../components/Load.svelte";
  import Message from "../../components/Message.svelte";
  import Name from "../../components/Name.svelte";
  import Page from "../../components/Page.svelte";
  import Time from "../../components/Time.svelte";
  import StaleCopies from "../../editor/StaleCopies.svelte";
  import { href, navigate, scope } from "../../shell/router.svelte";
  import { destroyAll, rotate } from "./change";
  import Fields from "./Fields.svelte";
  import { currentOf, rotationOf } from "./metadata";
  import Versions from "./Versions.svelte";
  import WriteButton from "./WriteButton.svelte";

  let { name }: { name: string } = $props();

  const stored = query(() => api.get<GetResourceResponse>(`/resources/secret/${segment(name)}`, { ...scope }), {
    on: (change) => change.kind === "secret",
  });
  const secret = $derived(stored.data?.resource?.secret);
  const current = $derived(secret && currentOf(secret));
  // It changes with the value, also if the secret was removed and created again.
  const identity = $derived(`${current?.version} ${current?.created}`);

  async function destroy(shown: Secret): Promise<void> {
    if (await destroyAll(shown)) navigate(href(["secrets"]), { replace: true });
  }
</script>

<Page title={name} trail={[{ title: "Secrets", href: href(["secrets"]) }]}>
  {#snippet actions()}
    {#if secret && !secret.status?.home && may("delete", "secret", name)}
      <button onclick={() => destroy(secret)}>Destroy secret</button>
    {/if}
    {#if secret && !secret.status?.home && may("put", "secret", name)}
      <a class="button" href={href(["resources", "secret", name])}>Settings</a>
      {#if secret.rotation}<button onclick={() => rotate(secret)}>Rotate</button>{/if}
      <WriteButton {secret} />
    {/if}
  {/snippet}
  <Load query={stored}>
    {#if secret}
      {const { rotation, replicas = [], home } = $derived<Partial<SecretStatus>>(secret.status ?? {})}
      {#if home}<p class="note">This is a read-only copy. Change it in <Name value={home} />.</p>{/if}
      <StaleCopies kind="secret" rows={[{ name, region: home }]} single />
      {#if secret.status?.replication_problem}<p class="note warning">
          <Message text={secret.status.replication_problem} />
        </p>{/if}
      {#if rotation?.error}<p class="note warning">The last rotation failed: <Name value={rotation.error} /></p>{/if}
      {#each replicas.filter(({ error }) => error) as { region, error } (region)}
        <p class="note warning">It is not replicated to <Name value={region} />: <Name value={error} /></p>
      {/each}
      <Card>
        <dl class="facts">
          {#if secret.description}
            <dt>Description</dt>
            <dd><Name value={secret.description} /></dd>
          {/if}
          <dt>Rotation</dt>
          <dd>{rotationOf(secret) || "None"}</dd>
          {#if rotation?.next}
            <dt>Next rotation</dt>
            <dd><Time value={rotation.next} /></dd>
          {/if}
          <dt>Replicated to</dt>
          <dd><Name value={secret.regions.join(", ") || "No other region"} /></dd>
          {#each Object.entries(secret.labels) as [key, value] (key)}
            <dt><Name value={key} /></dt>
            <dd><Name {value} /></dd>
          {/each}
        </dl>
      </Card>
      {#if current?.state === "active"}{#key identity}<Fields {secret} />{/key}{/if}
      <Versions {secret} />
    {/if}
  </Load>
</Page>
