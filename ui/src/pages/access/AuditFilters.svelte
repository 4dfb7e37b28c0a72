<script lang="ts">
  import { query } from "../../api/query.svelte";
  import Field from "../../components/Field.svelte";
  import { inputTime } from "../../components/format";
  import { route, scope, setParams } from "../../shell/router.svelte";
  import { periods, selectedPeriod, selectedScope } from "./audit";
  import { auditScopes } from "./permissions";
  import { listKinds, verbs, withoutSecret } from "./rbac";

  const kinds = query(listKinds);
  const scopes = $derived({
    region: "Whole region",
    tenant: `Tenant ${scope.tenant}`,
    namespace: `Namespace ${scope.namespace}`,
  });

  const filter = (changed: Record<string, string>): void => setParams({ ...changed, page: "" });
</script>

{#snippet text(label: string, param: string, placeholder: string)}
  <Field {label}>
    <input
      type="search"
      autocomplete="off"
      {placeholder}
      value={route.param(param)}
      onchange={({ currentTarget: input }) => filter({ [param]: (input.value = withoutSecret(input.value)) })}
    />
  </Field>
{/snippet}

{#snippet choice(label: string, param: string, values: string[])}
  <Field {label}>
    <select bind:value={() => route.param(param), (value) => filter({ [param]: value })}>
      {#each new Set(["", ...values, route.param(param)]) as value (value)}<option {value}>
          {value || "Any"}
        </option>{/each}
    </select>
  </Field>
{/snippet}

{#snippet time(label: string, param: string)}
  <Field {label}>
    <input
      type="datetime-local"
      max="9999-12-31T23:59"
      value={inputTime(route.param(param))}
      onchange={({ currentTarget: { value } }) =>
        filter({ time: "custom", [param]: value && (new Date(value).toJSON() ?? "") })}
    />
  </Field>
{/snippet}

<search class="grid" aria-label="Audit log filters">
  {@render text("Who", "actor", "token:ci")}
  {@render choice("Verb", "verb", [...verbs, "login", "logout"])}
  {@render choice("Kind", "kind", kinds.data ?? [])}
  {@render text("Name", "name", "Name or prefix*")}
  {@render choice("Outcome", "outcome", ["succeeded", "failed", "denied"])}
  <Field label="Where">
    <select bind:value={selectedScope, (within) => filter({ within })}>
      {#each auditScopes() as id (id)}<option value={id}>{scopes[id]}</option>{/each}
    </select>
  </Field>
  <Field label="When">
    <select bind:value={selectedPeriod, (time) => filter({ time, since: "", until: "" })}>
      {#each periods as { id, title } (id)}<option value={id}>{title}</option>{/each}
    </select>
  </Field>
  {#if selectedPeriod() === "custom"}
    <div class="range grid">{@render time("From", "since")}{@render time("Until", "until")}</div>
  {/if}
  {#if route.has("call")}{@render text("Request ID", "call", "")}{/if}
</search>

<style>
  search {
    --column: 130px;
    gap: 12px;
    padding: 12px 16px 16px;
    border-bottom: 1px solid var(--border);
  }
  .range {
    --column: 200px;
    grid-column: 1 / -1;
    gap: 12px;
    max-width: 480px;
  }
</style>
