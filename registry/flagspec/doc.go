// Package flagspec validates feature flags before they are stored. It adds names, limits and
// warnings to the rules that package flags enforces for every reader. Its functions are pure and
// safe for concurrent use.
package flagspec
