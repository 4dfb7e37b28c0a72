package envoyconf

import (
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	celformatv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/formatter/cel/v3"
)

// ClientHost is the CEL expression for the host as the client sent it.
const ClientHost = "('x-envoy-original-host' in request.headers ? request.headers['x-envoy-original-host'] : request.host)"

// CELFormatters returns what makes Envoy know `%CEL(...)%`.
func CELFormatters() ([]*corev3.TypedExtensionConfig, error) {
	cel, err := Pack(&celformatv3.Cel{CelConfig: &corev3.CelExpressionConfig{EnableStringFunctions: true}})
	return []*corev3.TypedExtensionConfig{{Name: "envoy.formatter.cel", TypedConfig: cel}}, err
}
