<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { query } from "../../api/query.svelte";
  import { session } from "../../api/session.svelte";
  import type { Gateway, Proxy } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import { enumText } from "../../components/format";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { href } from "../../shell/router.svelte";
  import { hostPort } from "../services/health";
  import { readService } from "../services/instances";
  import Destinations from "../traffic/Destinations.svelte";
  import { pathsOfGateway, type Destination, type Path } from "../traffic/paths";
  import { upstreamsOf } from "./served";

  interface Props {
    proxy: Proxy;
    gateway?: Gateway | null;
    link: (to: Destination) => string;
  }
  let { proxy, gateway, link }: Props = $props();

  interface Row {
    name: string;
    address: string;
    protocol: string;
    /** Describes the traffic that `paths` does not. */
    serves?: string;
    paths?: Pick<Path, "hosts" | "branches" | "answer">[];
  }

  // The inbound listener of a sidecar comes from its instance and its service.
  const { tenant, namespace, service } = $derived(proxy);
  const inbound = $derived(proxy.role === "sidecar" && !!proxy.instance && !proxy.transparent);
  const mayGet = $derived(inbound && may("get", "service", service, { tenant, namespace }));
  const stored = query(() => (mayGet ? readService(service, { tenant, namespace }) : undefined), { poll: 5000 });

  function inboundRow({ instance, guest_from }: Proxy): Row {
    const row = { name: "inbound", address: "–", protocol: "–", serves: `Calls to ${service}` };
    const home = guest_from || session.user?.region;
    const port = stored.data?.instances.find(({ id, region }) => id === instance && region === home)?.sidecar_port;
    if (port) {
      const protocol = enumText(stored.data?.service?.protocol ?? "", "PROTOCOL_").replace("unspecified", "http");
      return { ...row, address: `port ${port}`, protocol };
    }
    if (stored.data || stored.error?.kind === "not-found") {
      return { ...row, serves: `Nothing, because ${instance} is not registered with a sidecar port` };
    }
    return mayGet === false || stored.error ? { ...row, serves: `${row.serves}, which could not be read` } : row;
  }

  const ofGateway = (gateway: Gateway): Row[] =>
    gateway.listeners.map((listener) => {
      const { name, address, port, http3, redirect_https } = listener;
      const protocol = enumText(listener.protocol, "LISTENER_PROTOCOL_").replace("unspecified", "http");
      const routes = gateway.explicit_routes ? "The routes that name this listener" : "Routes";
      return {
        name,
        address: hostPort({ address: address || "0.0.0.0", port }),
        protocol: http3 ? `${protocol}, HTTP/3` : protocol,
        serves: redirect_https ? "Redirects to HTTPS" : protocol.startsWith("http") ? routes : "",
        paths: pathsOfGateway({ ...gateway, listeners: [listener] }),
      };
    });

  function ofBootstrap({ role, listen, transparent }: Proxy): Row[] {
    const rows: Row[] = [];
    const add = (name: string, address: string, protocol: string, serves: string) =>
      rows.push({ name, address, protocol, serves });
    if (role === "mesh-gateway") add(role, listen, "mutual TLS", "Calls from other regions to the instances here");
    else if (role === "edge" && listen) add(role, listen, "http", "Routes");
    else if (listen) add("outbound", listen, "http", "Routes, and services by name");
    if (transparent) {
      add("outbound", "port 15001", "any", "Redirected connections of the application");
      add("inbound", "port 15006", "any", `Redirected calls to ${service}`);
    } else if (inbound) {
      rows.push(inboundRow(proxy));
    }
    for (const { address, to } of upstreamsOf(proxy)) {
      const branches = [{ to, share: 1, mirror: false }];
      rows.push({ name: "upstream", address, protocol: "tcp", paths: [{ hosts: [], branches, answer: "" }] });
    }
    return rows;
  }
</script>

<Card title="Listeners" description={gateway ? "From its gateway." : "From its bootstrap."} flush>
  {#snippet actions()}
    {#if gateway}<a href={href(["resources", "gateway", gateway.name])}>Gateway {gateway.name}</a>{/if}
  {/snippet}
  <Table
    label="Listeners"
    columns={["Name", "Address", "Protocol", "Serves"]}
    rows={gateway ? ofGateway(gateway) : ofBootstrap(proxy)}
    key={(_, index) => index}
  >
    {#snippet cells({ name, address, protocol, serves, paths = [] })}
      <td><strong>{name}</strong></td>
      <td class="mono"><Name value={address} /></td>
      <td>{protocol}</td>
      <td>
        {serves}
        {#each paths as path, i (i)}
          {#if path.hosts.length}<div class="muted"><Name value={path.hosts.join(", ")} /></div>{/if}
          <Destinations {path} {link} />
        {/each}
      </td>
    {/snippet}
    {#snippet empty()}
      {#if proxy.role === "grpc"}
        <Empty title="A gRPC client has no listeners">It calls the endpoints of its targets directly.</Empty>
      {:else}
        <Empty title="The proxy reports no listeners" />
      {/if}
    {/snippet}
  </Table>
</Card>
