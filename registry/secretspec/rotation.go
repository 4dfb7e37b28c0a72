package secretspec

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// The rotation methods.
const (
	MethodPassword = "password"
	MethodKeyPair  = "key_pair"
	MethodPostgres = "postgres"
	MethodWebhook  = "webhook"
)

// Defaults and limits of rotation.
const (
	DefaultOverlap = time.Hour
	MaxOverlap     = 8760 * time.Hour
	// MaxPostgresName is the length, in bytes, at which PostgreSQL truncates an identifier.
	MaxPostgresName = 63
	// MaxPostgresHosts limits the address and the fallback addresses of PostgreSQL together.
	MaxPostgresHosts = 8
	// MaxConnectTimeout is the longest time to wait for one PostgreSQL server.
	MaxConnectTimeout = 30 * time.Second
	// DefaultCharacters is the alphabet of a password that names none.
	DefaultCharacters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
	// DefaultPasswordLength is the number of characters in a password.
	DefaultPasswordLength = 32

	minPasswordLength = 16
	maxPasswordLength = 1024
	minCharacters     = 10
	maxCharacters     = 256

	// rollbackMargin is the part of its overlap period that a credential must have left to become
	// current again. The leader needs it to cancel the revocation.
	rollbackMargin = time.Minute
)

// KeyAlgorithms lists the algorithms of key pairs. The first is the default.
var KeyAlgorithms = []string{"ed25519", "ecdsa-p256", "ecdsa-p384", "rsa-2048", "rsa-3072", "rsa-4096"}

// Method returns the rotation method of a secret, or "" if it has none.
func Method(m *pb.Secret) string {
	switch r := m.GetRotation(); {
	case r.GetPassword() != nil:
		return MethodPassword
	case r.GetKeyPair() != nil:
		return MethodKeyPair
	case r.GetPostgres() != nil:
		return MethodPostgres
	case r.GetWebhook() != nil:
		return MethodWebhook
	}
	return ""
}

// Paused reports whether a secret of this region has rotation settings that wait for a confirmation.
func Paused(m *pb.Secret) bool {
	status := m.GetStatus()
	return status.GetPausedRotation() != nil && m.GetRotation() == nil && status.GetHomeId() == "" && status.GetSuccessor() == ""
}

// Unrevoked reports whether the rotation method of a secret has yet to revoke the credential of a
// version, and therefore needs the version.
func Unrevoked(m *pb.Secret, v *pb.SecretVersion) bool {
	return v.GetRevokedBy() != "" && v.GetRevokedBy() == Method(m) && !v.GetRetired()
}

// LeftValid reports whether a rotation has replaced a version whose credential it will not revoke in
// the external system.
func LeftValid(m *pb.Secret, v *pb.SecretVersion) bool {
	external := v.GetRevokedBy() != "" || Method(m) == MethodPostgres || Method(m) == MethodWebhook
	return external && v.GetValidUntil() != nil && !v.GetRetired() && !Unrevoked(m, v)
}

// CheckRollback rejects a rollback to a version whose credential is revoked, or could be revoked
// while it is current.
func CheckRollback(m *pb.Secret, v *pb.SecretVersion, now time.Time) error {
	var why string
	switch {
	case v.GetRetired():
		why = "has been revoked"
	case v.GetRevokedBy() == "" || v.GetValidUntil() == nil:
		return nil
	case !InOverlap(v, now.Add(rollbackMargin)):
		why = "has less than a minute of its overlap period left"
	case v.GetRevokedBy() == MethodPostgres && (Method(m) != MethodPostgres || m.GetStatus().GetRotation().GetFailures() > 0):
		why = "expires in PostgreSQL, and rotation cannot extend it now"
	default:
		return nil
	}
	return fault.New(fault.Conflict, "cannot roll back secret %q: the credential of version %d %s", m.GetName(), v.GetVersion(), why).
		WithHint("create a new credential with `supercluster secret rotate`, or restore other fields with `supercluster secret put --merge`")
}

// Alphabet returns the different characters that a password is chosen from.
func Alphabet(p *pb.PasswordRotation) []byte {
	return slices.Compact(slices.Sorted(slices.Values([]byte(cmp.Or(p.GetCharacters(), DefaultCharacters)))))
}

// PostgresAddress splits the address of a PostgreSQL server. It reports false if it is not valid.
func PostgresAddress(address string) (host string, port uint16, ok bool) {
	host, digits := address, "5432"
	if i := strings.LastIndexByte(address, ':'); i > strings.LastIndexByte(address, ']') {
		host, digits = address[:i], address[i+1:]
	}
	if inner, bracketed := strings.CutPrefix(host, "["); bracketed {
		host, ok = strings.CutSuffix(inner, "]")
		addr, err := netip.ParseAddr(host)
		ok = ok && err == nil && addr.Is6() && addr.Zone() == ""
	} else {
		ok = valid.IsHostName(strings.ToLower(strings.TrimSuffix(host, ".")))
	}
	n, err := strconv.ParseUint(digits, 10, 16)
	return host, uint16(n), ok && err == nil && n != 0
}

// PostgresAddresses returns the addresses of all servers, in the order in which they are tried.
func PostgresAddresses(p *pb.PostgresRotation) []string {
	return append([]string{p.GetAddress()}, p.GetFallbackAddresses()...)
}

func checkRotation(m *pb.Secret) error {
	const field = "secret.rotation"
	r := m.GetRotation()
	if r == nil {
		return nil
	}
	set := []bool{r.GetPassword() != nil, r.GetKeyPair() != nil, r.GetPostgres() != nil, r.GetWebhook() != nil}
	if len(slices.DeleteFunc(set, func(is bool) bool { return !is })) != 1 {
		return fault.Field(field, "must have exactly one of password, key_pair, postgres and webhook").
			WithHint("for a random password with the default settings, write `password: {}`")
	}
	if r.GetEvery() != nil {
		if err := valid.Duration(field+".every", &r.Every, 0, time.Second, MaxTTL); err != nil {
			return err
		}
	}
	overlap := DefaultOverlap
	if r.GetPostgres().GetInPlace() {
		overlap = 0
		if r.GetOverlap().AsDuration() != 0 {
			return fault.Field(field+".overlap", "must be 0s with in_place, because a role has only one password")
		}
	}
	if err := valid.Duration(field+".overlap", &r.Overlap, overlap, 0, MaxOverlap); err != nil {
		return err
	}
	switch Method(m) {
	case MethodPassword:
		return checkPassword(field+".password", r.GetPassword())
	case MethodKeyPair:
		r.KeyPair.Algorithm = cmp.Or(r.GetKeyPair().GetAlgorithm(), KeyAlgorithms[0])
		return oneOf(field+".key_pair.algorithm", r.GetKeyPair().GetAlgorithm(), KeyAlgorithms...)
	case MethodPostgres:
		return checkPostgres(field+".postgres", m.GetName(), r.GetPostgres())
	default:
		return checkWebhook(field+".webhook", m.GetName(), r.GetWebhook())
	}
}

func oneOf(field, value string, allowed ...string) error {
	if !slices.Contains(allowed, value) {
		return fault.Field(field, "%s is not supported", valid.Quote(value)).WithHint("use one of %s", strings.Join(allowed, ", "))
	}
	return nil
}

func checkPassword(field string, p *pb.PasswordRotation) error {
	p.Field, p.Length = cmp.Or(p.GetField(), "password"), cmp.Or(p.GetLength(), DefaultPasswordLength)
	alphabet := Alphabet(p)
	switch {
	case p.GetLength() < minPasswordLength || p.GetLength() > maxPasswordLength:
		return fault.Field(field+".length", "is %d, but must be between %d and %d", p.GetLength(), minPasswordLength, maxPasswordLength)
	case alphabet[0] < ' ' || alphabet[len(alphabet)-1] > '~':
		return fault.Field(field+".characters", "must contain only printable ASCII characters")
	case len(alphabet) < minCharacters:
		return fault.Field(field+".characters", "has %d different characters; the minimum is %d", len(alphabet), minCharacters).
			WithHint("list every character: ranges such as a-z are not expanded")
	}
	return cmp.Or(valid.Line(field+".field", p.GetField(), maxFieldName), valid.Line(field+".characters", p.GetCharacters(), maxCharacters))
}

func checkPostgres(field, self string, p *pb.PostgresRotation) error {
	p.Database, p.Sslmode = cmp.Or(p.GetDatabase(), "postgres"), cmp.Or(p.GetSslmode(), "verify-full")
	_, _, addressOK := PostgresAddress(p.GetAddress())
	switch role := p.GetRole(); {
	case !addressOK: // not quoted, because it may be a URL with a password
		return fault.Field(field+".address", "must be a host with an optional port").WithHint("use an address such as db.example.com:5432")
	case role == "":
		return fault.Field(field+".role", "is missing").WithHint("name the role whose privileges the logins have")
	case role == "none" || role == "public" || strings.HasPrefix(role, "pg_"):
		return fault.Field(field+".role", "%s is reserved by PostgreSQL", valid.Quote(role))
	case p.GetCa() != "" && p.GetSslmode() != "verify-full" && p.GetSslmode() != "verify-ca":
		return fault.Field(field+".ca", "requires sslmode verify-full or verify-ca")
	}
	return cmp.Or(
		valid.Line(field+".role", p.GetRole(), MaxPostgresName), valid.Line(field+".database", p.GetDatabase(), MaxPostgresName),
		checkReference(field+".admin_secret", self, p.GetAdminSecret()), checkFailover(field, p),
		oneOf(field+".sslmode", p.GetSslmode(), "verify-full", "verify-ca", "require", "disable"), valid.CA(field+".ca", &p.Ca),
	)
}

func checkFailover(field string, p *pb.PostgresRotation) error {
	if n := len(p.GetFallbackAddresses()); n >= MaxPostgresHosts {
		return fault.Field(field+".fallback_addresses", "has %d addresses; the limit is %d", n, MaxPostgresHosts-1)
	}
	for i, address := range p.GetFallbackAddresses() {
		if _, _, ok := PostgresAddress(address); !ok {
			return fault.Field(valid.Indexed(field+".fallback_addresses", i), "must be a host with an optional port")
		}
	}
	if p.GetConnectTimeout() == nil {
		return nil
	}
	return valid.Duration(field+".connect_timeout", &p.ConnectTimeout, 0, time.Second, MaxConnectTimeout)
}

func checkWebhook(field, self string, w *pb.WebhookRotation) error {
	if err := valid.WebhookURL(field+".url", w.GetUrl()); err != nil {
		return err
	}
	name, key := SplitReference(w.GetSigningSecret())
	switch plain := !strings.HasPrefix(strings.ToLower(w.GetUrl()), "https:"); {
	case plain && !valid.NamesLoopback(w.GetUrl()):
		return fault.Field(field+".url", "must use https, because the requests contain passwords").WithHint("http is allowed only for a loopback address")
	case plain && w.GetCa() != "":
		return fault.Field(field+".ca", "requires an https URL")
	case key == "": // not quoted, because it may be the key itself
		return fault.Field(field+".signing_secret", "must be a reference of the form NAME#FIELD").
			WithHint("store the key with `supercluster secret put`, and refer to its field")
	}
	if w.Password == nil {
		w.Password = &pb.PasswordRotation{}
	}
	return cmp.Or(
		checkReference(field+".signing_secret", self, name), valid.Line(field+".signing_secret", key, maxFieldName), valid.CA(field+".ca", &w.Ca),
		valid.Duration(field+".timeout", &w.Timeout, 10*time.Second, 100*time.Millisecond, 30*time.Second),
		checkPassword(field+".password", w.GetPassword()),
	)
}

func checkReference(field, self, name string) error {
	switch name {
	case "":
		return fault.Field(field, "is missing").WithHint("name a secret in the same namespace")
	case self:
		return fault.Field(field, "must not be the secret that is rotated")
	}
	return Name(field, name)
}
