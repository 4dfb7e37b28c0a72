package httpfilters

import (
	_ "embed"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// LuaName is the name of the filter that changes bodies and runs the scripts of users.
const LuaName = "envoy.filters.http.lua"

// transformScript changes JSON bodies and runs scripts of users. It is in the listener, once for all routes.
//
//go:embed transform.lua
var transformScript string

// luaIdle is the filter with transformScript.
func luaIdle() *luav3.Lua { return scriptFilter(transformScript) }

// scriptFilter is a filter with a script. A change of headers does not make Envoy look for another
// route, whose policies would be mixed with those of the first.
func scriptFilter(script string) *luav3.Lua {
	return &luav3.Lua{
		DefaultSourceCode: &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: script}},
		ClearRouteCache:   wrapperspb.Bool(false),
	}
}

// scriptContext passes the settings of a route to such a filter.
func scriptContext(context map[string]any) (proto.Message, error) {
	s, err := structpb.NewStruct(context)
	return &luav3.LuaPerRoute{FilterContext: s}, err
}

// luaOf returns what a route asks of the script.
func luaOf(p ir.Policies) (proto.Message, error) {
	t := p.Transform
	context := map[string]any{}
	if t.GetLua() != "" {
		context["lua"] = t.GetLua()
	}
	if change := bodyPlan(t.GetRequest().GetBody()); change != nil {
		context["request"] = change
	}
	if change := bodyPlan(t.GetResponse().GetBody()); change != nil {
		context["response"] = change
	}
	if len(context) == 0 {
		return nil, nil
	}
	return scriptContext(context)
}

// bodyPlan returns the changes of a body in the form of the script: names of fields are keys and values, never code.
func bodyPlan(b *pb.BodyChange) map[string]any {
	out := map[string]any{}
	if len(b.GetDrop())+len(b.GetRename()) > 0 {
		edit := &field{}
		for _, path := range b.GetDrop() {
			edit.at(path).drop = true
		}
		envoyconf.EachSorted(b.GetRename(), func(path, to string) { edit.at(path).to = to })
		out["edit"] = edit.plan()
	}
	if len(b.GetPick()) > 0 {
		pick, names := &field{}, []any{}
		for n, name := range slices.Sorted(maps.Keys(b.GetPick())) {
			f := pick.at(b.GetPick()[name])
			f.picks = append(f.picks, n+1)
			names = append(names, asJSON(name))
		}
		out["pick"], out["names"] = pick.plan(), names
	}
	if len(out) == 0 {
		return nil
	}
	return out
}

// field is what happens to a field of a body, and to those within.
type field struct {
	drop   bool
	to     string // the new name
	picks  []any  // numbers of the new names, from 1, that get its value
	fields map[string]*field
}

// at returns a field by its path.
func (f *field) at(path string) *field {
	names, _ := policy.FieldPath(path)
	for _, name := range names {
		if f.fields == nil {
			f.fields = map[string]*field{}
		}
		if f.fields[name] == nil {
			f.fields[name] = &field{}
		}
		f = f.fields[name]
	}
	return f
}

func (f *field) plan() map[string]any {
	out := map[string]any{}
	if f.drop {
		out["drop"] = true
	}
	if f.to != "" {
		out["to"], out["json"] = f.to, asJSON(f.to)
	}
	if len(f.picks) > 0 {
		out["picks"] = f.picks
	}
	if len(f.fields) > 0 {
		within, renames := map[string]any{}, false
		for _, name := range slices.Sorted(maps.Keys(f.fields)) {
			within[name] = f.fields[name].plan()
			renames = renames || f.fields[name].to != ""
		}
		out["fields"], out["renames"], out["below"] = within, renames, f.below()
	}
	return out
}

// below lists the picks of all fields within.
func (f *field) below() []any {
	all := []any{}
	for _, name := range slices.Sorted(maps.Keys(f.fields)) {
		all = append(append(all, f.fields[name].picks...), f.fields[name].below()...)
	}
	return all
}

func asJSON(s string) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(s) // a string always encodes
	return strings.TrimSuffix(b.String(), "\n")
}
