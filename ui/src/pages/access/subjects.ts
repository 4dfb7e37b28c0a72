// The types of subjects whose access can be checked. Their IDs are the forms of `rbac check --as`.
export interface SubjectType {
  id: string;
  title: string;
  /** The form of the name. */
  form: string;
  /** Returns the subject for the parts of a name before and after its first slash. */
  subject: (source: string, name: string) => object;
}

export const subjectTypes: SubjectType[] = [
  { id: "token", title: "Token", form: "NAME", subject: (token) => ({ token }) },
  { id: "*/token", title: "Region-wide token", form: "NAME", subject: (token) => ({ token }) },
  { id: "oidc", title: "User", form: "ISSUER/USER", subject: (issuer, user) => ({ oidc: { issuer, user } }) },
  { id: "group", title: "Group", form: "ISSUER/GROUP", subject: (issuer, group) => ({ oidc: { issuer, group } }) },
  {
    id: "kubernetes",
    title: "Service account",
    form: "CLUSTER/NAMESPACE/ACCOUNT",
    subject: (cluster, account) => ({ kubernetes: { cluster, account } }),
  },
  {
    id: "region",
    title: "Remote caller",
    form: "REGION/CALLER",
    subject: (name, caller) => ({ region: { name, caller } }),
  },
  {
    id: "region-group",
    title: "Remote group",
    form: "REGION/GROUP",
    subject: (name, group) => ({ region: { name, group } }),
  },
];

/** Returns the subject of a type and a name, or undefined if the name does not have the type's form. */
export function parseSubject(type: SubjectType, text: string): object | undefined {
  const [source, ...rest] = text.split("/");
  const name = rest.join("/");
  const complete = type.form.includes("/") ? !!name : !rest.length;
  return source && complete ? type.subject(source, name) : undefined;
}
