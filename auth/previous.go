package auth

// previousCheckMetadata replaces policy.AuthCheckMetadata for a policy with basic.user_set, if a server of 0.5.0 configures Envoy.
const previousCheckMetadata = "supercluster-auth-check-8"
