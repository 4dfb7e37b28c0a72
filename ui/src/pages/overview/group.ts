// Describes the voters of the group that stores the namespaces which survive the loss of a region.
import type { GroupMember } from "../../api/types";
import { count } from "../../components/format";

const votersOf = ({ replicas }: GroupMember) => replicas.filter(({ role }) => role === "voter");

/** Reports whether a region has voters, and all of them respond. */
export function complete(member: GroupMember): boolean {
  const voters = votersOf(member);
  return voters.length > 0 && voters.every(({ alive }) => alive);
}

/** Returns a text such as "2 voters, leader". */
export function votersText(member: GroupMember): string {
  const voters = votersOf(member);
  const living = voters.filter(({ alive }) => alive);
  const all = count(voters.length, "voter");
  return [
    living.length < voters.length ? `${living.length} of ${all}` : all,
    ...(member.witness ? ["witness"] : []),
    ...(living.some(({ leader }) => leader) ? ["leader"] : []),
  ].join(", ");
}
