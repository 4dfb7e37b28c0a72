package rules

import (
	"fmt"
	"regexp"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

// jsonSelector selects the JSON values that correspond to a form field: `user.name` and
// `user[name]` are the member `name` of `user`, in any element of the arrays on the way.
func jsonSelector(arg string) string {
	const indexes = `(?:\.[0-9]+)*`
	path := indexes
	for part := range strings.FieldsFuncSeq(strings.ToLower(arg), func(c rune) bool { return strings.ContainsRune(".[]", c) }) {
		path += `\.` + part + indexes
	}
	if hasJSONPrefix(arg) {
		return "/^(?:json" + indexes + `\.)?` + strings.TrimPrefix(path, indexes+`\.`) + "$/"
	}
	return "/^json" + path + "$/"
}

func hasJSONPrefix(arg string) bool { return strings.HasPrefix(strings.ToLower(arg), JSONPrefix) }

// ownTargets returns the variables that a rule of a policy searches, in every format of body.
func ownTargets(r *pb.WafRule) string {
	place, _ := Place(r.GetIn())
	arg, oneArg := strings.CutPrefix(r.GetIn(), "arg:")
	switch {
	case oneArg:
		inJSON := "ARGS:" + jsonSelector(arg) + "|TX:" + XMLPrefix + arg
		if hasJSONPrefix(arg) { // the selector covers the name itself
			return inJSON
		}
		return place + "|" + inJSON
	case r.GetIn() == "body":
		return place + "|TX:" + VarDecodedBody
	case place != places["args"]:
		return place
	case strings.Contains(strings.ReplaceAll(r.GetPattern(), `\`, ""), JSONPrefix): // it expects prefixed names
		return place + `|TX:/^xml\./`
	}
	return place + `|!ARGS_NAMES:/^json\./|TX:/^json\./|TX:/^xml\./`
}

// argTargets returns the variables that hold the name or the value of an argument.
func argTargets(arg string) []string {
	inJSON := jsonSelector(arg)
	return []string{
		"ARGS:" + arg, "ARGS_NAMES:" + arg, "TX:" + XMLPrefix + arg,
		"ARGS:" + inJSON, "ARGS_NAMES:" + inJSON, "TX:" + inJSON,
	}
}

// exception returns the rule that makes an exception, before all others.
func exception(id int, e *pb.WafException) string {
	what, of := "Id", fmt.Sprint(e.GetRule())
	if e.GetTag() != "" {
		what, of = "Tag", e.GetTag()
	} else if e.GetRule() < ownNumbers {
		what, of = "Tag", "own-"+of
	}
	does := "ctl:ruleRemoveBy" + what + "=" + of
	if e.GetArg() != "" {
		remove := "ctl:ruleRemoveTargetBy" + what + "=" + of + ";"
		does = remove + strings.Join(argTargets(e.GetArg()), ","+remove)
	}
	if e.GetPath() == "" {
		return fmt.Sprintf(`SecAction "id:%d,phase:1,pass,t:none,nolog,%s"`, id, does)
	}
	// The path is decoded, so it may have line breaks, and dot segments that lead elsewhere.
	path := quoted(regexp.QuoteMeta(strings.TrimSuffix(e.GetPath(), "/")))
	return fmt.Sprintf(`SecRule REQUEST_FILENAME "@rx \A%s(?:/|\z)" "id:%d,phase:1,pass,t:none,nolog,chain"`+"\n"+
		`SecRule REQUEST_FILENAME "!@rx [/\x5c]\.\.(?:[/\x5c;]|\z)" "t:none,%s"`, path, id, does)
}
