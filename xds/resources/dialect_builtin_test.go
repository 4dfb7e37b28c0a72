package resources

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
)

func TestBuiltinFields_Exist(t *testing.T) {
	for name, fields := range builtinFields {
		m, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName("supercluster.v1").Append(name))
		if err != nil {
			t.Fatal(name, err)
		}
		for field := range strings.FieldsSeq(fields) {
			if m.Descriptor().Fields().ByName(protoreflect.Name(field)) == nil {
				t.Errorf("%s has no field %s", name, field)
			}
		}
	}
}

// A new kind of policy must not reach the built-in proxy unchecked.
func TestBuiltinFields_CoverEveryPolicy(t *testing.T) {
	checked := recordsOf(ir.Route{Policies: ir.Policies{Access: &pb.AccessLevels{Levels: []*pb.Access{{}}}, Limit: &pb.LimitLevels{Levels: []*pb.Limit{{}}}}})
	for _, f := range reflect.VisibleFields(reflect.TypeFor[ir.Policies]()) {
		if !f.Type.Implements(reflect.TypeFor[proto.Message]()) {
			continue
		}
		kind := protoreflect.Name(strings.TrimSuffix(f.Type.Elem().Name(), "Levels"))
		if _, listed := builtinFields[kind]; !listed || !slices.ContainsFunc(checked, func(m proto.Message) bool { return proto.MessageName(m).Name() == kind }) {
			t.Errorf("add %s to builtinFields and recordsOf", kind)
		}
	}
}

func TestBuiltinHost_ClientsAndQuery(t *testing.T) {
	query := &pb.Rewrite{Regex: "^/(.*)", Substitution: `/?p=\1`, AppendQuery: true}
	rule := &pb.Route{Rewrite: query, Match: &pb.RouteMatch{Clients: []string{"10.0.0.0/8"}, Except: &pb.RouteExceptions{Clients: []string{"10.0.0.1"}}}}
	host := ir.Host{Routes: []ir.Route{{Prefix: "/", Cluster: "web", Rule: rule, KeepsSlashes: true}}}
	batch := &HostBatch{has: func(string) bool { return true }}
	vh, missing, err := batch.builtinHost(host, nil, retries{})
	if err != nil || missing|batch.missing != 0 || len(vh.GetRoutes()) != 2 {
		t.Fatal(vh, missing, err)
	}
	for _, entry := range vh.GetRoutes() {
		var edits pb.BuiltinRoute
		if err := entry.GetTypedPerFilterConfig()[builtinRouteName].UnmarshalTo(&edits); err != nil || !proto.Equal(edits.GetQuery(), query) || entry.GetRoute().GetRegexRewrite() != nil {
			t.Errorf("rewrite: %v", entry)
		}
		if s := entry.GetMatch().GetFilterState(); len(s) != 2 || s[0].GetAddressMatch().GetInvertMatch() || !s[1].GetAddressMatch().GetInvertMatch() {
			t.Errorf("clients: %v", s)
		}
	}
}

func TestBuiltinListener_StaysUnavailableWithoutLogs(t *testing.T) {
	o := Observed{Telemetry: &pb.Telemetry{AccessLog: &pb.AccessLog{To: stdout}}, Unmatched: &pb.Transform{Lua: "-- unsupported"}}
	settings := &pb.GatewayListener{Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_HTTP, Address: "127.0.0.1", Port: 80, RedirectHttps: true}
	r, err := gatewayListener{gateway: &pb.Gateway{Namespace: "default"}, name: "web", listener: settings, observed: o}.builtin()
	if err != nil {
		t.Fatal(err)
	}
	for logs, form := range []*Resource{r.Plain, r} {
		var outer listenerv3.Listener
		var l pb.BuiltinListener
		if proto.Unmarshal(form.Message, &outer) != nil || outer.GetApiListener().GetApiListener().UnmarshalTo(&l) != nil ||
			len(l.GetLogs()) != logs || !strings.Contains(l.GetUnavailable(), "transform: lua") || form.Marks.Security == 0 {
			t.Errorf("with %d logs: %v", logs, &l)
		}
	}
}

func TestBuiltinHost_HasUpgrades(t *testing.T) {
	host := ir.Host{Routes: []ir.Route{{Prefix: "/", Cluster: "web", Rule: &pb.Route{Upgrades: []string{"*"}}}}}
	batch := &HostBatch{writer: &HostWriter{dialect: Dialect{Builtin: true}}, has: func(string) bool { return true }}
	vh, _, err := batch.builtinHost(host, nil, retries{})
	if err != nil || len(vh.GetRoutes()[0].GetRoute().GetUpgradeConfigs()) != 1 {
		t.Errorf("got %v, %v", vh, err)
	}
}
