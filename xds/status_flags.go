package xds

import (
	"fmt"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// maxRuleSetBytes bounds the names of the rule sets of a proxy.
const maxRuleSetBytes = 64 << 10

// policyFlags are the flags of a built-in proxy on which policies depend. They affect its status, but not its
// resources. Other clients have the zero value.
type policyFlags struct {
	secrets  bool
	ruleSets string // with a comma before and after each name
}

func (f *policyFlags) read(n *corev3.Node) error {
	if !strings.HasPrefix(metadata(n, resources.MetadataRole), resources.BuiltinRolePrefix) {
		return nil
	}
	names := metadata(n, resources.MetadataRuleSets)
	if len(names) > maxRuleSetBytes {
		return fault.Field("--rules", "the names of the rule sets have more than %d bytes", maxRuleSetBytes)
	}
	f.secrets, f.ruleSets = metadata(n, resources.MetadataSecrets) == "true", ","+names+","
	return nil
}

// eachMissing visits a warning for each flag that a policy needs and the proxy lacks.
func (f *policyFlags) eachMissing(policy proto.Message, visit func(string)) {
	switch p := policy.(type) {
	case *pb.Access:
		if p.GetLogin() != nil && !f.secrets {
			visit("`login` requires a session key, so logins return 503: start the proxy with --secrets")
		}
	case *pb.Waf:
		for _, name := range p.GetRuleSets() {
			if !strings.Contains(f.ruleSets, ","+name+",") {
				visit(fmt.Sprintf("the proxy has no rule set %q, so requests are not inspected and `on_error` applies: start it with --rules %[1]s=FILE", name))
			}
		}
	}
}

// missingOn returns the warnings of eachMissing for the policies in effect on a host, which may be nil.
func (f *policyFlags) missingOn(source *hostSource) map[string]bool {
	if *f == (policyFlags{}) || source == nil {
		return nil
	}
	all := map[string]bool{}
	add := func(text string) { all[text] = true }
	inspect := func(p ir.Policies) {
		f.eachMissing(p.WAF, add)
		for _, level := range p.Access.GetLevels() {
			f.eachMissing(level, add)
		}
	}
	for _, r := range source.host.Routes {
		inspect(r.Policies)
		for _, b := range r.Backends {
			inspect(b.Policies)
		}
	}
	return all
}
