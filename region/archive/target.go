package archive

import (
	"regexp"
	"strings"

	"supercluster/internal/base/fault"
)

// urlLike matches SCHEME:/..., HOST:/... as for scp, and misspellings of s3://.
var urlLike = regexp.MustCompile(`^\s*(?:([A-Za-z][A-Za-z0-9+.-]*):[/\\]|([sS]3):|[^/\s]+@[^/\s]+:[/~])`)

// LooksLikeURL reports whether a user who typed text meant something other than a local path.
func LooksLikeURL(text string) bool { return urlLike.MatchString(text) }

// CheckTarget rejects a target that is neither a local path nor s3://BUCKET/PREFIX. The error
// repeats only the scheme, since a URL may contain a password.
func CheckTarget(target string) error {
	const forms = "use s3://BUCKET/PREFIX for any S3-compatible store, or a local path; prefix a local path that contains a colon with ./"
	m := urlLike.FindStringSubmatch(target)
	switch {
	case target == "":
		return fault.New(fault.Invalid, "the backup location is empty").WithHint(forms)
	case IsBucket(target) && strings.ContainsAny(target, "?#"):
		return fault.New(fault.Invalid, "a bucket URL must not have a query or fragment").WithHint("set the endpoint and the region in the credentials")
	case IsBucket(target) || m == nil:
		return nil
	case m[1]+m[2] == "":
		return fault.New(fault.Invalid, "a path on another host is not supported for backups").WithHint(forms)
	default:
		return fault.New(fault.Invalid, "the location starts with %q like a URL, but only s3:// is supported", m[1]+m[2]+":").WithHint(forms)
	}
}
