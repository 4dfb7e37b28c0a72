package archive

import (
	"regexp"
	"strings"

	"supercluster/internal/fault"
)

// urlLike matches SCHEME:/..., HOST:/... as for scp, and misspellings of s3://.
var urlLike = regexp.MustCompile(`^\s*(?:([A-Za-z][A-Za-z0-9+.-]*):[/\\]|([sS]3):|[^/\s]+@[^/\s]+:[/~])`)

// LooksLikeURL reports whether a user who typed text meant something other than a local path.
func LooksLikeURL(text string) bool { return urlLike.MatchString(text) }

// CheckTarget rejects a target that is neither a local path nor s3://BUCKET/PREFIX. The error
// repeats only the scheme, since a URL may contain a password.
func CheckTarget(target string) error {
	const forms = "write s3://BUCKET/PREFIX for any S3-compatible store, or a local path; ./ before a path with a colon keeps it local"
	m := urlLike.FindStringSubmatch(target)
	switch {
	case target == "":
		return fault.New(fault.Invalid, "the location of the backups is empty").WithHint(forms)
	case IsBucket(target) && strings.ContainsAny(target, "?#"):
		return fault.New(fault.Invalid, "the URL of a bucket takes no query or fragment").WithHint("the endpoint and the region belong in the credentials")
	case IsBucket(target) || m == nil:
		return nil
	case m[1]+m[2] == "":
		return fault.New(fault.Invalid, "a path on another host is not supported for backups").WithHint(forms)
	default:
		return fault.New(fault.Invalid, "the location begins with %q like a URL, but not with s3://", m[1]+m[2]+":").WithHint(forms)
	}
}
