package httpfilters

import (
	_ "embed"
	"errors"
	"regexp"
	"slices"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matchingv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/matching/v3"
	actionv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/common/matcher/action/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	earlyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/early_header_mutation/header_mutation/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"

	"supercluster/registry/policy"
	regexes "supercluster/registry/policy/pattern"
	"supercluster/registry/valid"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// Envoy's own normalization keeps no copy of the path, so a listener with keep_slashes uses a script.
// But the route that matches first decides which filters a request passes, before any script runs.
// A path with `//` or `%2F` therefore takes these steps:
//
//  1. It gets slashesHeader, and matches a guess: a copy of an entry that accepts such spellings.
//  2. The script normalizes the path and matches again. If that selects another route, the request
//     has the wrong filters, and is redirected or rejected. So a wrong guess never avoids a policy.
//  3. The last filter restores the path, if the guess enables it.
//
// Other paths run neither script.

//go:embed slashes.lua
var slashesScript string

const (
	slashesHeader = policy.ScratchHeaderPrefix + "slashes"
	restoreName   = "restore_slashes"
	// unusualPath also matches invalid escapes, which the script rejects.
	unusualPath = `[^?]*(?://|%2[fF]|%[[:xdigit:]]?(?:[^[:xdigit:]]|$))\C*`
	markSlashes = `request.url_path.contains('//') || request.url_path.contains('\x252F') || request.url_path.contains('\x252f') ? '1' : ''`
)

// SkipGuesses keeps the clients of a gateway's other listeners from selecting a guess.
func SkipGuesses(m *hcmv3.HttpConnectionManager) error {
	return beforeRouting(m, removal(slashesHeader))
}

func beforeRouting(m *hcmv3.HttpConnectionManager, changes ...*mutationv3.HeaderMutation) error {
	config, err := envoyconf.Pack(&earlyv3.HeaderMutation{Mutations: changes})
	m.EarlyHeaderMutationExtensions = append(m.EarlyHeaderMutationExtensions,
		&corev3.TypedExtensionConfig{Name: "envoy.http.early_header_mutation.header_mutation", TypedConfig: config})
	return err
}

// KeepSlashes makes a connection manager normalize slashes only for routes and policies.
func KeepSlashes(m *hcmv3.HttpConnectionManager) error {
	markErr := beforeRouting(m, removal(slashesHeader), writing(slashesHeader, celOperator(markSlashes).String(), overwrite, false))
	unusual, unusualErr := headerMatches(":path", unusualPath)
	marked, markedErr := headerMatches(slashesHeader, "1")
	skip, skipErr := Extension("skip", &actionv3.SkipFilter{})
	script, scriptErr := envoyconf.Pack(scriptFilter("local restores = false\n" + slashesScript))
	normalize, normalizeErr := envoyconf.Pack(&matchingv3.ExtensionWithMatcher{
		ExtensionConfig: &corev3.TypedExtensionConfig{Name: "script", TypedConfig: script},
		XdsMatcher: firstRule(&xdsmatcherv3.Matcher_MatcherList_FieldMatcher{
			Predicate: everyPredicate(negated(marked), negated(unusual)),
			OnMatch:   &xdsmatcherv3.Matcher_OnMatch{OnMatch: &xdsmatcherv3.Matcher_OnMatch_Action{Action: skip}},
		}).GetMatcher(),
	})
	restore, err := envoyconf.Pack(scriptFilter("local restores = true\n" + slashesScript))
	m.HttpFilters = slices.Insert(m.HttpFilters, 0, &hcmv3.HttpFilter{Name: "normalize_slashes", ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: normalize}})
	m.HttpFilters = slices.Insert(m.HttpFilters, len(m.HttpFilters)-1, // before the router
		&hcmv3.HttpFilter{Name: restoreName, Disabled: true, ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: restore}})
	return errors.Join(markErr, unusualErr, markedErr, skipErr, scriptErr, normalizeErr, err)
}

// AppendGuesses appends the guesses for the entries of a route. They precede all other entries.
func AppendGuesses(guesses, entries []*routev3.Route, r ir.Route) ([]*routev3.Route, error) {
	to, away := r.Rule.GetRewrite(), r.Rule.GetRedirect()
	rewrites := to.GetDropQuery() || to.GetPrefix()+to.GetPath()+to.GetRegex()+away.GetPrefix()+away.GetRegex()+away.GetUrl() != ""
	for _, entry := range entries {
		guess := proto.CloneOf(entry)
		m := guess.GetMatch()
		m.Headers = slices.Insert(m.Headers, 0, envoyconf.Header(slashesHeader, envoyconf.Exactly("1")))
		if paths := regexes.AnySlashes(pathsOf(m)); m.GetPrefix() != "/" && valid.Regexp("", paths) == nil {
			m.PathSpecifier = &routev3.RouteMatch_SafeRegex{SafeRegex: &matcherv3.RegexMatcher{Regex: paths}}
		}
		if hashesPath(guess.GetRoute()) {
			guess.Name += " guess" // the second match could select a backend with other filters
		}
		if !rewrites {
			if err := EnableScript(guess, restoreName, nil); err != nil {
				return nil, err
			}
		}
		guesses = append(guesses, guess)
	}
	return guesses, nil
}

// hashesPath reports whether the path selects one of several backends.
func hashesPath(action *routev3.RouteAction) bool {
	return action.GetWeightedClusters() != nil &&
		slices.ContainsFunc(action.GetHashPolicy(), func(p *routev3.RouteAction_HashPolicy) bool { return p.GetHeader().GetHeaderName() == ":path" })
}

// pathsOf returns an expression for the paths of a match.
func pathsOf(m *routev3.RouteMatch) string {
	switch {
	case m.GetSafeRegex() != nil:
		return m.GetSafeRegex().GetRegex()
	case m.GetPath() != "":
		return regexp.QuoteMeta(m.GetPath())
	case m.GetPathSeparatedPrefix() != "":
		return regexp.QuoteMeta(m.GetPathSeparatedPrefix()) + "(?:/.*)?"
	}
	return regexp.QuoteMeta(m.GetPrefix()) + ".*"
}
