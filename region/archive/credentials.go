package archive

import (
	"cmp"
	"io"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"supercluster/internal/fault"
	"supercluster/internal/syntax"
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
}

const maxCredentials = 1 << 20

func (a Access) account() (account, error) {
	get := func(_, variable string) string { return a.Getenv(variable) }
	missing := fault.New(fault.Invalid, "there is no S3 endpoint with credentials").
		WithHint("set AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or name a file by backup.credentials or AWS_SHARED_CREDENTIALS_FILE")
	if file := cmp.Or(a.File, a.Getenv("AWS_SHARED_CREDENTIALS_FILE")); file != "" {
		profile := cmp.Or(a.Profile, "default")
		values, err := readProfile(file, profile)
		if err != nil {
			return account{}, fault.New(fault.Invalid, "the credentials file cannot be read: %v", err)
		}
		get = func(key, _ string) string { return values[key] }
		missing = fault.New(fault.Invalid, "%s has no section [%s] with endpoint_url, aws_access_key_id and aws_secret_access_key", file, profile)
	} else if a.Profile != "" {
		return account{}, fault.New(fault.Invalid, "profile %q needs a credentials file", a.Profile).WithHint("name one by backup.credentials or AWS_SHARED_CREDENTIALS_FILE")
	}
	c := account{
		region: get("region", "AWS_REGION"), key: get("aws_access_key_id", "AWS_ACCESS_KEY_ID"),
		secret: get("aws_secret_access_key", "AWS_SECRET_ACCESS_KEY"), token: get("aws_session_token", "AWS_SESSION_TOKEN"),
	}
	endpoint := get("endpoint_url", "AWS_ENDPOINT_URL")
	if endpoint == "" || c.key == "" || c.secret == "" {
		return account{}, missing
	}
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" {
		return account{}, fault.New(fault.Invalid, "the S3 endpoint is no URL of the form https://HOST[:PORT]")
	}
	c.endpoint = u
	return c, nil
}

// readProfile returns the keys of a section. minio-go's reader is not used, since it runs the program that credential_process names.
func readProfile(file, profile string) (map[string]string, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := readText(f)
	values, inside := map[string]string{}, false
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if comment := slices.IndexFunc(words, func(w string) bool { return w == "#" || w == ";" }); comment >= 0 {
			words = words[:comment] // only as a word: a secret may have these signs
		}
		line = strings.Join(words, " ")
		if strings.HasPrefix(line, "[") {
			inside = line == "["+profile+"]"
		} else if key, value, ok := strings.Cut(line, "="); ok && inside {
			values[strings.ToLower(strings.TrimSpace(key))] = unquoted(strings.TrimSpace(value))
		}
	}
	return values, err
}

func unquoted(s string) string {
	if len(s) > 1 && s[0] == s[len(s)-1] && (s[0] == '"' || s[0] == '\'') {
		return s[1 : len(s)-1]
	}
	return s
}

// readText reads a file of credentials or keys as UTF-8.
func readText(r io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, maxCredentials))
	if err != nil {
		return nil, err
	}
	return syntax.Text(text)
}
