<!-- The steps that remain until this region federates with another. -->
<script lang="ts">
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import { session } from "../../api/session.svelte";
  import type { GetStatusResponse } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import { cli } from "../../components/cli";
  import Command from "../../components/Command.svelte";
  import { scope } from "../../shell/router.svelte";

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
        text: `Invite a region to share the tenant ${scope.tenant}. This region becomes the home of its namespaces.`,
        command: cli("federation", "invite", "--share", scope.tenant, "--out", `${region}.invitation`),
      },
      {
        text: "Transfer the file over a confidential channel, and join in the other region within 10 minutes.",
        command: cli("federation", "join", `${region}.invitation`),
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
    <p>
      Members can write, move, adopt and drain the shared tenant; both commands print the full grant. Each further
      region needs a new invitation.
    </p>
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
