package httpfilters

import (
	_ "embed"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	headersv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

//go:embed access_external.lua
var externalScript string

// externalFilters returns the filters that ask the external service of the policy at position n.
func externalFilters(x *pb.ExternalAuthorization, cluster string, n int) []proto.Message {
	// If a check has the content type of gRPC, Envoy reports its failure with status 200, which ext_authz
	// takes for an approval.
	mayLookLikeGRPC := x.GetPath() != "" && (slices.Contains(x.GetSend(), "content-type") || x.GetHeaders()["content-type"] != "")
	if !x.GetAccept_2Xx() && !policy.IsSubrequest(x) && x.GetLoginUrl() == "" && !mayLookLikeGRPC && x.GetOrigin() == "" &&
		!x.GetDropCredentials() {
		return []proto.Message{authorizing(x, cluster)}
	}
	// With an origin there is no cluster, so the script responds with 503.
	// A script cannot evaluate templates, so it receives their values in request headers.
	const login = policy.ScratchHeaderPrefix + "login"
	evaluate := &headersv3.Mutations{}
	evaluate.RequestMutations = append(evaluate.RequestMutations, writing(login, beforeRewrite.format(ir.LocationTemplate(x.GetLoginUrl())), overwrite, true))
	var extra []string
	envoyconf.EachSorted(x.GetHeaders(), func(name, text string) {
		scratch := policy.ScratchHeaderPrefix + "auth-" + strconv.Itoa(len(extra))
		evaluate.RequestMutations = append(evaluate.RequestMutations, writing(scratch, beforeRewrite.format(text), overwrite, true))
		extra = append(extra, fmt.Sprintf("[%q] = %q", name, scratch))
	})
	// Header names, paths and cluster names are printable ASCII, which Go and Lua quote alike.
	settings := fmt.Sprintf("local settings = {cluster = %q, path = %q, timeout = %d, accept_2xx = %t, fail_open = %t, redirects = %t, login = %q, "+
		"max_body = %d, metadata = %q, send = %s, take = %s, headers = {%s}, send_all = %t, omit_empty = %t}\n",
		envoyconf.EnvoyName(cluster), x.GetPath(), x.GetTimeout().AsDuration().Milliseconds(), x.GetAccept_2Xx(), x.GetOnError() == pb.OnError_ON_ERROR_ALLOW,
		x.GetLoginUrl() != "", login, maxRefusal, "supercluster.external-"+strconv.Itoa(n),
		luaList(append(sentHeaders(x), "authorization")), luaList(x.GetTake()), strings.Join(extra, ", "), x.GetSendAll(), policy.IsSubrequest(x))
	if x.GetDropCredentials() {
		settings += "settings.drop_credentials = true\n"
	}
	script := scriptFilter(settings + externalScript)
	script.SharedVmId = "external" // or each entry of each route would have an interpreter for each thread
	return []proto.Message{&headersv3.HeaderMutation{Mutations: evaluate}, script}
}

// UnshareScripts adapts the scripts of a chain to an Envoy that cannot share their interpreters.
func UnshareScripts(filters []*corev3.TypedExtensionConfig) (err error) {
	for _, f := range filters {
		if script := new(luav3.Lua); err == nil && f.GetTypedConfig().UnmarshalTo(script) == nil {
			script.SharedVmId = ""
			f.TypedConfig, err = envoyconf.Pack(script)
		}
	}
	return err
}

func luaList(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = strconv.Quote(name)
	}
	return "{" + strings.Join(quoted, ", ") + "}"
}
