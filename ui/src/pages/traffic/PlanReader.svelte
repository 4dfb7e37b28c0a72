<!-- Keeps the plan of one service current in a map. It renders nothing. -->
<script lang="ts">
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { ExplainResponse } from "../../api/types";
  import { scope } from "../../shell/router.svelte";
  import type { Plan } from "./graph";
  import type { Destination } from "./paths";

  let { to, plans }: { to: Destination; plans: Map<string, Plan> } = $props();

  const { id, service, namespace, port, region } = $derived(to);
  // No instance has the ID "/", so the response omits the endpoints.
  const plan = query(
    () => api.get<ExplainResponse>(`/explain/${service}`, { ...scope, namespace, port, region, instance: "/" }),
    {
      on: (change) => change.namespace === namespace && change.name.split("/")[0] === service,
      poll: 10_000, // for the reachability of regions
    },
  );

  $effect(() => {
    const key = id;
    plans.set(key, plan.data ?? (plan.error?.kind === "not-found" ? "missing" : "unknown"));
    return () => plans.delete(key);
  });
</script>
