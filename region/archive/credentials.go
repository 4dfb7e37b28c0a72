package archive

import (
	"cmp"
	"net/netip"
	"net/url"
	"strings"
	"time"
	"unicode"

	"github.com/minio/minio-go/v7"

	"supercluster/internal/base/fault"
)

// Access says where the endpoint and the credentials of buckets come from: a file if one is named, else the environment. The two are never mixed, so a
// key is only used at the endpoint that stands beside it.
type Access struct {
	Getenv func(string) string
	// File has the format of ~/.aws/credentials; empty: that of AWS_SHARED_CREDENTIALS_FILE, if set. Profile is its section; empty: `default`.
	File, Profile string
	// Stall is for how long a connection may carry nothing; 0 is 30 s.
	Stall time.Duration
}

type account struct {
	endpoint                   *url.URL
	region, key, secret, token string
	addressing                 minio.BucketLookupType
}

// setting is a key of the credentials file and the environment variable with the same meaning.
type setting struct {
	key, variable string
	required      bool
}

var settings = []setting{
	{"endpoint_url", "AWS_ENDPOINT_URL", true},
	{"aws_access_key_id", "AWS_ACCESS_KEY_ID", true},
	{"aws_secret_access_key", "AWS_SECRET_ACCESS_KEY", true},
	{"aws_session_token", "AWS_SESSION_TOKEN", false},
	{"region", "AWS_REGION", false},
	{"addressing_style", "AWS_S3_ADDRESSING_STYLE", false},
}

func (a Access) account() (account, error) {
	values, err := a.values()
	if err != nil {
		return account{}, err
	}
	for _, s := range settings {
		// The rest of the value is not shown: it may be a secret.
		if at := strings.IndexFunc(values[s.key], func(r rune) bool { return r < ' ' || r > unicode.MaxASCII && !unicode.IsLetter(r) }); at >= 0 {
			return account{}, fault.New(fault.Invalid, "the value of %s (%s) contains %#U", s.key, s.variable, []rune(values[s.key][at:])[0]).
				WithHint("remove the character; word processors and web pages often insert such characters")
		}
	}
	u, err := url.Parse(values["endpoint_url"])
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" {
		return account{}, fault.New(fault.Invalid, "the S3 endpoint must be a URL of the form https://HOST[:PORT]")
	}
	c := account{endpoint: u, region: values["region"], key: values["aws_access_key_id"], secret: values["aws_secret_access_key"], token: values["aws_session_token"]}
	c.addressing, err = addressingStyle(values["addressing_style"], u)
	return c, err
}

// values returns the settings by their keys. The required ones are present.
func (a Access) values() (map[string]string, error) {
	if file := cmp.Or(a.File, a.Getenv("AWS_SHARED_CREDENTIALS_FILE")); file != "" {
		return profileValues(file, cmp.Or(a.Profile, "default"))
	}
	if a.Profile != "" {
		return nil, fault.New(fault.Invalid, "profile %q requires a credentials file", a.Profile).WithHint("specify the file with backup.credentials or AWS_SHARED_CREDENTIALS_FILE")
	}
	values := map[string]string{}
	for _, s := range settings {
		values[s.key] = strings.TrimSpace(a.Getenv(s.variable)) // an environment file with CRLF leaves a CR
		if s.required && values[s.key] == "" {
			return nil, fault.New(fault.Invalid, "the S3 endpoint or credentials are missing: %s is not set", s.variable).
				WithHint("set AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or specify a file with backup.credentials or AWS_SHARED_CREDENTIALS_FILE")
		}
	}
	return values, nil
}

func addressingStyle(style string, endpoint *url.URL) (minio.BucketLookupType, error) {
	switch strings.ToLower(style) {
	case "", "auto":
		return minio.BucketLookupAuto, nil
	case "path":
		return minio.BucketLookupPath, nil
	case "virtual":
		if _, err := netip.ParseAddr(endpoint.Hostname()); err == nil {
			return 0, fault.New(fault.Invalid, "addressing_style virtual requires an endpoint with a host name, not an IP address")
		}
		return minio.BucketLookupDNS, nil
	default:
		return 0, fault.New(fault.Invalid, "addressing_style (AWS_S3_ADDRESSING_STYLE) must be auto, path or virtual")
	}
}
