<script lang="ts">
  import { request } from "../../api/http";
  import { listOf } from "../../api/lists";
  import { query } from "../../api/query.svelte";
  import type { ExplainRouteResponse } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import Command from "../../components/Command.svelte";
  import Field from "../../components/Field.svelte";
  import Load from "../../components/Load.svelte";
  import StaleHome from "../../editor/StaleHome.svelte";
  import StaleNote from "../../editor/StaleNote.svelte";
  import { navigate, route, scope, withParams } from "../../shell/router.svelte";
  import Explanation from "./Explanation.svelte";
  import { explainCommand, parseHeaders, type RequestFields } from "./request";

  const methods = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];

  const asked: RequestFields = $derived({
    method: route.param("method") || "GET",
    host: route.param("host"),
    path: route.param("path") || "/",
    headers: route.param("headers"),
    gateway: route.param("gateway"),
  });

  const gateways = query(() => listOf("gateway", { ...scope }).then((all) => all.map(({ name }) => name)), {
    on: ["gateway"],
  });

  async function explain(fields: RequestFields): Promise<ExplainRouteResponse> {
    const body = { ...scope, ...fields, headers: Object.fromEntries(parseHeaders(fields.headers)) };
    return request("POST", "/explain-route", { body, repeatable: true });
  }
  const result = query(() => (asked.host ? explain(asked) : undefined), {
    on: ({ kind }) => !["instance", "summary", "config", "node", "token"].includes(kind),
    poll: 5000, // for the ages of copies, which can belong to another namespace
  });
  const records = $derived([result.data?.route?.record, ...(result.data?.settings ?? []).map(({ policy }) => policy)]);

  function submit(event: SubmitEvent & { currentTarget: HTMLFormElement }): void {
    event.preventDefault();
    const fields = [...new FormData(event.currentTarget)].map(([name, value]) => [name, String(value).trim()]);
    navigate(withParams(Object.fromEntries(fields)));
  }

  /** Adds the value from the URL to the choices. */
  const including = (choices: string[], value: string): string[] =>
    !value || choices.includes(value) ? choices : [...choices, value];
</script>

<StaleHome kinds={["route"]} />
<StaleNote copies={records.map((record) => record?.source)} />

<Card title="Request" description="Shows the route and the policies that a request would get. Nothing is sent.">
  <form class="stack" onsubmit={submit}>
    <div class="fields">
      <Field label="Method">
        <select name="method" value={asked.method}>
          {#each including(methods, asked.method) as method (method)}<option>{method}</option>{/each}
        </select>
      </Field>
      <Field label="Host">
        <input name="host" required placeholder="shop.example" autocapitalize="off" value={asked.host} />
      </Field>
      <Field label="Path and query"><input name="path" autocapitalize="off" value={asked.path} /></Field>
      <Field label="Gateway">
        <select name="gateway" value={asked.gateway}>
          <option value="">None</option>
          {#each including(gateways.data ?? [], asked.gateway) as name (name)}<option>{name}</option>{/each}
        </select>
      </Field>
    </div>
    <Field label="Headers" hint="One per line. They become part of this page's address, so leave out credentials.">
      <textarea name="headers" class="mono" rows="2" placeholder="x-beta: 1" value={asked.headers}></textarea>
    </Field>
    <div><button class="primary">Explain</button></div>
  </form>
</Card>

{#if asked.host}
  <Load query={result}>
    {#snippet children(explained)}
      <Explanation {explained}><Command text={explainCommand(asked)} /></Explanation>
    {/snippet}
  </Load>
{/if}

<style>
  .fields {
    display: grid;
    grid-template-columns: 120px 2fr 3fr 180px;
    gap: 16px;
  }
  @media (width < 900px) {
    .fields {
      grid-template-columns: 1fr 1fr;
    }
  }
  textarea {
    resize: vertical;
  }
</style>
