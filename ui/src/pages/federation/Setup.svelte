<!-- The steps that remain until this region federates with another. -->
<script lang="ts">
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import { session } from "../../api/session.svelte";
  import type { GetStatusResponse } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import { cli } from "../../components/cli";
  import Command from "../../components/Command.svelte";

  let { identity }: { identity: boolean } = $props();

  const region = $derived(session.user?.region ?? "");
  // The region is already running, so its identity must keep its ID.
  const status = query(() => (identity ? undefined : api.get<GetStatusResponse>("/status")));
  const id = $derived(status.data?.region_id ?? "ID");
  const steps = $derived(
    [
      !identity && {
        text: "Create an identity, copy it to every node, set identity.dir in their configuration, and restart them.",
        command: cli("region", "init", "--out", "/etc/supercluster/identity", "--name", region, "--region-id", id),
      },
      {
        text: "Create an invitation, and transfer it over a confidential channel.",
        command: cli("region", "peer", "invite", "--out", `${region}.invitation`),
      },
      { text: "Accept it in the other region.", command: cli("region", "peer", "accept", `${region}.invitation`) },
      {
        text: "In both regions, link a tenant to that of the other region, and federate a namespace.",
        command: [
          cli("tenant", "link", "default", "--region", "OTHER", "--as", "default"),
          cli("namespace", "federate", "default", "--home", region),
        ].join("\n"),
      },
    ].filter((step) => !!step),
  );
</script>

<Card
  title={identity ? "This region has no peers" : "This region has no identity, so it cannot federate"}
  description="Federated regions share services and configuration, and fail over to each other."
>
  <div class="stack">
    <ol class="stack">
      {#each steps as { text, command } (text)}
        <li>
          <p>{text}</p>
          <Command text={command} />
        </li>
      {/each}
    </ol>
    <p class="muted">
      For details, see docs/guides/federation.md. To try it on one machine, run <code>
        supercluster dev --regions 3
      </code>.
    </p>
  </div>
</Card>

<style>
  ol {
    max-width: 800px;
    margin: 0;
    padding-left: 20px;
  }
  li p {
    margin-bottom: 6px;
  }
</style>
