// The names that instances have in the Consul API, and catalog nodes.
import type { Instance } from "../../api/types";

/** The service whose instances are the catalog nodes of a namespace. */
export const nodeService = "catalog-nodes";

/** Returns what a list of services shows for a name. */
export const serviceTitle = (name: string): string => (name === nodeService ? "Catalog nodes" : name);

/** Returns the name of a node, the Consul ID of an instance, or else its ID. */
export const instanceTitle = (instance: Instance): string =>
  instance.consul_node?.name || instance.consul?.id || instance.id;
