package httpfilters

import (
	_ "embed"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	brotliv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/compression/brotli/compressor/v3"
	gzipv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/compression/gzip/compressor/v3"
	zstdv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/compression/zstd/compressor/v3"
	compressorv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/compressor/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// Envoy chooses a content coding by the request and the content type alone, and its zstd holds a
// stream back until the end. So a script chooses, once it has the response headers. It puts
// `coding/NAME;` before the content type, which selects one compressor, and a second script removes
// that again.
const (
	compressName  = "compress"
	minCompressed = 1024

	// outerScript also writes accept-encoding in lowercase, which the compressors require.
	outerScript = `function envoy_on_request(handle)
  local accepts = handle:headers():get("accept-encoding")
  if accepts and accepts ~= accepts:lower() then handle:headers():replace("accept-encoding", accepts:lower()) end
end
function envoy_on_response(handle)
  local headers = handle:headers()
  local marked, kind = (headers:get("content-type") or ""):match("^coding/%a+(;?)(.*)$")
  if marked == ";" then headers:replace("content-type", kind) elseif marked then headers:remove("content-type") end
end
`
)

//go:embed transform_compress.lua
var chooseCodingScript string

// codings are the content codings: the name in accept-encoding, and the library.
var codings = map[pb.Compression]struct {
	name    string
	library proto.Message
}{
	pb.Compression_COMPRESSION_ZSTD:   {"zstd", &zstdv3.Zstd{}},
	pb.Compression_COMPRESSION_BROTLI: {"br", &brotliv3.Brotli{}},
	pb.Compression_COMPRESSION_GZIP:   {"gzip", &gzipv3.Gzip{}},
}

// compressFilters returns the filters that compress responses, which pass them from last to first.
func compressFilters() []httpFilter {
	all := []httpFilter{{name: compressName + ".type", idle: scriptFilter(outerScript), of: enableIf(func(with []pb.Compression) bool { return len(with) > 0 })}}
	for _, c := range []pb.Compression{pb.Compression_COMPRESSION_ZSTD, pb.Compression_COMPRESSION_BROTLI, pb.Compression_COMPRESSION_GZIP} {
		all = append(all, httpFilter{
			name: compressName + "." + codings[c].name, idle: compressor(c),
			of: enableIf(func(with []pb.Compression) bool { return slices.Contains(with, c) }),
		})
	}
	return append(all, httpFilter{name: compressName, idle: scriptFilter(chooseCodingScript), of: compressOf})
}

// enableIf enables a filter, as the listener configures it, for routes with suitable codings.
func enableIf(needed func(with []pb.Compression) bool) func(ir.Policies) (proto.Message, error) {
	return func(p ir.Policies) (proto.Message, error) {
		if !needed(p.Transform.GetCompress().GetWith()) {
			return nil, nil
		}
		return &routev3.FilterConfig{Config: &anypb.Any{}}, nil
	}
}

// compressOf returns the settings of a route for the script that chooses the coding.
func compressOf(p ir.Policies) (proto.Message, error) {
	c := p.Transform.GetCompress()
	if len(c.GetWith()) == 0 {
		return nil, nil
	}
	var with, types []any
	for _, coding := range c.GetWith() {
		with = append(with, codings[coding].name)
	}
	for _, t := range c.GetTypes() {
		types = append(types, t)
	}
	context := map[string]any{"with": with, "min_size": minCompressed}
	if c.MinSize != nil {
		context["min_size"] = max(1, c.GetMinSize())
	}
	if len(types) > 0 {
		context["types"] = types
	}
	return scriptContext(context)
}

// compressor compresses the responses that are marked for a coding.
func compressor(c pb.Compression) *compressorv3.Compressor {
	library, err := envoyconf.Pack(codings[c].library)
	if err != nil {
		panic(err) // it is constant
	}
	mark := envoyconf.Exactly("coding/" + codings[c].name)
	return &compressorv3.Compressor{
		CompressorLibrary: &corev3.TypedExtensionConfig{Name: codings[c].name, TypedConfig: library},
		ResponseDirectionConfig: &compressorv3.Compressor_ResponseDirectionConfig{CommonConfig: &compressorv3.Compressor_CommonDirectionConfig{
			MinContentLength: wrapperspb.UInt32(1), ContentTypeMatcher: []*matcherv3.StringMatcher{mark},
		}},
	}
}

// ListContentTypes translates the compressors of a listener for Envoy before 1.40, which has a list of
// content types instead of matchers.
func ListContentTypes(filters []*hcmv3.HttpFilter) error {
	for _, f := range filters {
		var c compressorv3.Compressor
		if f.GetTypedConfig().UnmarshalTo(&c) != nil {
			continue
		}
		common := c.GetResponseDirectionConfig().GetCommonConfig()
		//lint:ignore SA1019 these versions have no other field
		common.ContentType, common.ContentTypeMatcher = []string{common.GetContentTypeMatcher()[0].GetExact()}, nil
		packed, err := envoyconf.Pack(&c)
		if err != nil {
			return err
		}
		f.ConfigType = &hcmv3.HttpFilter_TypedConfig{TypedConfig: packed}
	}
	return nil
}
