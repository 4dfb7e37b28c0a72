package gateways

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"supercluster/migrate/kubernetes/gatewayapi"
)

// The limits of the API's fields.
const maxMessage, maxParents, maxAncestors, maxAddresses = 32768, 32, 16, 16

// ownConditions are the types that the Gateway API defines. Conditions of other types belong to other controllers.
var ownConditions = []string{
	"Accepted", "Conflicted", "InsecureFrontendValidationMode", "OverlappingTLSConfig", "PartiallyInvalid",
	"Programmed", "Ready", "ResolvedRefs", "Scheduled", "SupportedVersion",
}

// find returns the item of a list that has a value in a field, or nil.
func find(list []any, field, value string) any {
	if i := slices.IndexFunc(list, func(item any) bool { return at(item, field) == value }); i >= 0 {
		return list[i]
	}
	return nil
}

// conditions returns the conditions of old with ours replaced. Those that exist keep their position.
func (r *round) conditions(old any, want []gatewayapi.Condition, generation int64) []any {
	all := slices.DeleteFunc(append([]any{}, listAt(old, "conditions")...), func(c any) bool {
		name, _ := at(c, "type").(string)
		return slices.Contains(ownConditions, name) && !has(want, name)
	})
	for _, c := range want {
		next := map[string]any{
			"type": c.Type, "status": "False", "reason": c.Reason, "observedGeneration": generation, "lastTransitionTime": r.now,
			"message": strings.ToValidUTF8(c.Message[:min(len(c.Message), maxMessage)], ""),
		}
		if c.True {
			next["status"] = "True"
		}
		i := slices.IndexFunc(all, func(other any) bool { return at(other, "type") == c.Type })
		if i < 0 {
			all = append(all, next)
			continue
		}
		if at(all[i], "status") == next["status"] {
			next["lastTransitionTime"] = at(all[i], "lastTransitionTime")
		}
		all[i] = next
	}
	return all
}

func has(conditions []gatewayapi.Condition, name string) bool {
	return slices.ContainsFunc(conditions, func(c gatewayapi.Condition) bool { return c.Type == name })
}

// orNull returns the value that removes an empty list in a merge patch.
func orNull(list []any) any {
	if len(list) == 0 {
		return nil
	}
	return list
}

func (r *round) classStatus(old any, status *gatewayapi.Status) map[string]any {
	if status == nil {
		return nil
	}
	version := gatewayapi.Condition{Type: "SupportedVersion", True: true, Reason: "SupportedVersion", Message: "The CRDs are of a supported version"}
	if slices.ContainsFunc(r.bundles, func(bundle string) bool { return !strings.HasPrefix(bundle, supportedBundle) }) {
		version.True, version.Reason = false, "UnsupportedVersion"
		version.Message = `The CRDs have the versions "` + strings.Join(r.bundles, `", "`) + `". They are served, but only ` + supportedBundle + "x is supported"
	}
	var features []any
	for _, name := range gatewayapi.Features {
		features = append(features, map[string]any{"name": name})
	}
	return map[string]any{
		"conditions": r.conditions(old, append(slices.Clip(status.Conditions), version), status.Generation), "supportedFeatures": orNull(features),
	}
}

// gatewayStatus returns the status of a Gateway or a ListenerSet.
func (r *round) gatewayStatus(key ref, old any, status *gatewayapi.Status) map[string]any {
	if status == nil {
		return nil // these conditions do not name their controller
	}
	unserved := verdict{reason: "Invalid", message: "The " + key.Kind + " is not served"}
	h, tolerated := health{proxies: unserved, whole: unserved}, false
	if len(status.Gateways) > 0 {
		h, tolerated = r.health[status.Gateways[0].From], r.tolerated[status.Gateways[0].From]
	}
	withProgrammed := func(old any, want []gatewayapi.Condition, v verdict) []any {
		before := find(listAt(old, "conditions"), "type", "Programmed")
		stays := tolerated && v.transient && at(before, "status") == "True" && at(before, "observedGeneration") == status.Generation
		switch {
		case has(want, "Programmed"):
		case v.reason == "" || stays:
			want = append(slices.Clip(want), gatewayapi.Condition{Type: "Programmed", True: true, Reason: "Programmed", Message: "The proxies have the configuration"})
		default:
			want = append(slices.Clip(want), gatewayapi.Condition{Type: "Programmed", Reason: v.reason, Message: v.message})
		}
		return r.conditions(old, want, status.Generation)
	}
	var listeners []any
	for _, l := range status.Listeners {
		kinds := []any{}
		for _, kind := range l.SupportedKinds {
			kinds = append(kinds, map[string]any{"group": group, "kind": kind})
		}
		listeners = append(listeners, map[string]any{
			"name": l.Name, "supportedKinds": kinds, "attachedRoutes": int64(l.AttachedRoutes),
			"conditions": withProgrammed(find(listAt(old, "listeners"), "name", l.Name), l.Conditions, h.proxies.ofPart()),
		})
	}
	if key.Kind == "ListenerSet" {
		return map[string]any{"conditions": withProgrammed(old, status.Conditions, h.whole.ofPart()), "listeners": orNull(listeners)}
	}
	var addresses []any
	for _, a := range h.addresses[:min(len(h.addresses), maxAddresses)] {
		addresses = append(addresses, map[string]any{"type": a.choose("IPAddress", "Hostname"), "value": a.value})
	}
	return map[string]any{
		"conditions": withProgrammed(old, status.Conditions, h.whole), "listeners": orNull(listeners),
		"addresses": orNull(addresses), "attachedListenerSets": int64(status.AttachedListenerSets),
	}
}

// ofPart returns the verdict with a reason that the API defines for listeners and ListenerSets.
func (v verdict) ofPart() verdict {
	if v.reason != "" && v.reason != "Invalid" {
		v.reason = "Pending"
	}
	return v
}

func (a address) choose(ip, hostname string) string {
	if a.hostname {
		return hostname
	}
	return ip
}

// unwritten returns the conditions of an object whose documents cannot be written.
func unwritten(conditions []gatewayapi.Condition, failure string) []gatewayapi.Condition {
	conditions = slices.Clone(conditions)
	for i, c := range conditions {
		if c.Type == "Accepted" && c.True && failure != "" {
			conditions[i] = gatewayapi.Condition{Type: "Accepted", Reason: "Pending", Message: failure}
		}
	}
	return conditions
}

// routeStatus returns the status of a route or a BackendTLSPolicy. The entries of other controllers stay as they are.
func (r *round) routeStatus(key ref, old any, status *gatewayapi.Status, failure string) map[string]any {
	field, refField, limit := "parents", "parentRef", maxParents
	if key.Kind == "BackendTLSPolicy" {
		field, refField, limit = "ancestors", "ancestorRef", maxAncestors
	}
	before := listAt(old, field)
	if len(before) == 0 && len(status.Parents) == 0 {
		return nil
	}
	all, ours := slices.Clone(before), map[int]bool{}
	for _, parent := range status.Parents {
		to := map[string]any{"group": group, "kind": "Gateway"} // as the API server would complete it
		maps.Copy(to, parent.Ref)
		i := slices.IndexFunc(all, func(p any) bool { return at(p, "controllerName") == Name && reflect.DeepEqual(at(p, refField), to) })
		if i < 0 {
			i, all = len(all), append(all, nil)
		}
		ours[i], all[i] = true, map[string]any{
			refField: to, "controllerName": Name, "conditions": r.conditions(all[i], unwritten(parent.Conditions, failure), status.Generation),
		}
	}
	kept := []any{}
	for i, p := range all {
		if ours[i] || at(p, "controllerName") != Name {
			kept = append(kept, p)
		}
	}
	return map[string]any{field: kept[:min(len(kept), limit)]}
}

// ingressStatus removes the addresses of an Ingress that is not served only if they are ours.
func (r *round) ingressStatus(old any, status *gatewayapi.Status, m *memo) map[string]any {
	var want []any
	if status != nil {
		for _, g := range status.Gateways {
			want = append(want, loadBalancer(r.health[g.From].addresses)...)
		}
	} else if before := listAt(old, "loadBalancer", "ingress"); len(before) == 0 || !r.hasOurAddresses(before, m) {
		return nil
	}
	if len(want) > 0 {
		m.addresses = want
	}
	return map[string]any{"loadBalancer": map[string]any{"ingress": orNull(want)}}
}

func (r *round) hasOurAddresses(ingress []any, m *memo) bool {
	for from, h := range r.health {
		if from.Kind == "IngressClass" && reflect.DeepEqual(ingress, loadBalancer(h.addresses)) {
			return true
		}
	}
	return reflect.DeepEqual(ingress, m.addresses)
}

func loadBalancer(addresses []address) []any {
	var all []any
	for _, a := range addresses {
		all = append(all, map[string]any{a.choose("ip", "hostname"): a.value})
	}
	return all
}
