package wire

// OriginKey is the key in the Meta of a service or node that marks it as a copy made by a discovery provider.
// Nothing that has it is copied again, which prevents loops between registries.
const OriginKey = "supercluster-origin"
