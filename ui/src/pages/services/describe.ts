// Describes a health check in one line. It never shows header values or the body.
import type { Check, Instance } from "../../api/types";
import { count, duration, enumText } from "../../components/format";
import { nodeService } from "./catalog";
import { hostPort } from "./health";

function target({ address, port }: Check, instance: Instance): string {
  if (address) return `at ${hostPort({ address, port: port || instance.port })}`;
  return port ? `on port ${port}` : "";
}

export function describe(check: Check, instance: Instance): string {
  switch (check.type) {
    case "CHECK_TYPE_TTL":
      return `heartbeat within ${duration(check.ttl)}`;
    case "CHECK_TYPE_EXTERNAL":
      return instance.origin ? `status reported by ${instance.origin.provider}` : "status reported by a client";
    case "CHECK_TYPE_MAINTENANCE":
      return "the output is the reason";
    case "CHECK_TYPE_ALIAS": {
      const { service, instance: id } = check.alias ?? {};
      return service === nodeService ? `follows the node ${id}` : `follows ${[service, id].filter(Boolean).join("/")}`;
    }
  }
  const overTLS = check.tls && ["CHECK_TYPE_GRPC", "CHECK_TYPE_H2PING"].includes(check.type);
  return [
    enumText(check.type, "CHECK_TYPE_"),
    overTLS && "over TLS",
    check.method,
    check.path,
    target(check, instance),
    check.headers.length > 0 && `with ${count(check.headers.length, "header")}`,
    check.interval && `every ${duration(check.interval)}`,
  ]
    .filter(Boolean)
    .join(" ");
}
