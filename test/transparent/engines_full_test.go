//go:build full

package transparent

func init() {
	enginePairs = append(enginePairs, engines{builtin, builtin}, engines{builtin, envoy}, engines{envoy, builtin})
}
