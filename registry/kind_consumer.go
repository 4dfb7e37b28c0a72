package registry

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/tree"
	"supercluster/internal/security/apr1"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/valid"
)

// MaxPasswordCost bounds the cost of bcrypt hashes. It is that of `caddy hash-password`, at which each attempt of a
// stranger takes a core about a second.
const MaxPasswordCost = 14

// Lengths are checked separately, because counted repetitions are slow to compile at startup.
var (
	keyHashForm      = regexp.MustCompile(`^sha256:[0-9a-f]+$`)
	passwordHashForm = regexp.MustCompile(`^\$2[aby]\$([0-9]{2})\$([./A-Za-z0-9]+)$`)
)

// ConsumerView is a consumer as the view shows it.
type ConsumerView = RecordView[*pb.Consumer]

// ConsumerKey names a consumer.
type ConsumerKey struct {
	NamespaceKey
	Name string
}

// Consumers lists the consumers of a namespace by name.
func (v *View) Consumers(in NamespaceKey) iter.Seq[*ConsumerView] {
	return policies[*ConsumerView](v, record.KindConsumer, in.Tenant, in.Namespace)
}

// Consumer finds a consumer.
func (v *View) Consumer(k ConsumerKey) (*ConsumerView, bool) {
	return findPolicy[*ConsumerView](v, record.KindConsumer, k.Tenant, k.Namespace, k.Name)
}

// HashKey returns what is stored of an API key. Keys are random, so they need neither salt nor a slow hash.
func HashKey(key string) string {
	sum := sha256.Sum256([]byte(key))
	return "sha256:" + hex.EncodeToString(sum[:])
}

// Username returns the name of a consumer in basic authentication; empty if it has no password.
func Username(c *pb.Consumer) string {
	if c.GetPasswordHash() == "" {
		return ""
	}
	return cmp.Or(c.GetUsername(), c.GetName())
}

func consumerKind() Kind {
	row := placedKind[*pb.Consumer]{
		kind: record.KindConsumer, event: pb.Kind_KIND_CONSUMER, words: Words{"consumer", "consumer", "consumers", nil},
		normal: normalConsumer, fits: distinctConsumer,
	}.row()
	row.Verbs = append(row.Verbs, access.VerbDiscover)
	return row
}

// normalConsumer checks a consumer. No error repeats a hash: it may be a secret that was put there by mistake.
func normalConsumer(m *pb.Consumer) error {
	if m.GetPlan() != "" {
		if err := valid.Label("consumer.plan", m.GetPlan()); err != nil {
			return err
		}
	}
	for i, k := range m.GetKeys() {
		if err := checkConsumerKey(valid.Indexed("consumer.keys", i), k, m.GetKeys()[:i]); err != nil {
			return err
		}
	}
	if set, name, found := strings.Cut(m.GetUsername(), ":"); found && (!valid.IsLabel(set) || name == "" || strings.Contains(name, ":")) {
		return fault.Field("consumer.username",
			"must not contain a colon, which separates the username from the password in basic authentication").
			WithHint("choose a username without a colon, or write SET:NAME for a policy with basic.user_set")
	}
	weak := apr1.IsHash(m.GetPasswordHash()) || apr1.IsSHA(m.GetPasswordHash())
	if err := valid.Line("consumer.username", m.GetUsername(), 256); err != nil || m.GetPasswordHash() == "" || weak {
		return err
	}
	const field, hint = "consumer.password_hash", "create a hash with `supercluster consumer password` or `htpasswd -nB`"
	parts := passwordHashForm.FindStringSubmatch(m.GetPasswordHash())
	if parts == nil || len(parts[2]) != 53 {
		return fault.Field(field, "is not a valid bcrypt hash or apr1 hash").WithHint(hint)
	}
	if cost, _ := strconv.Atoi(parts[1]); cost < 4 || cost > MaxPasswordCost {
		return fault.Field(field, "has cost %d, but the cost must be between 4 and %d", cost, MaxPasswordCost).WithHint(hint)
	}
	return nil
}

func checkConsumerKey(field string, k *pb.ConsumerKey, before []*pb.ConsumerKey) error {
	switch {
	case len(k.GetHash()) != len("sha256:")+64 || !keyHashForm.MatchString(k.GetHash()):
		return fault.Field(field+".hash", "must be `sha256:` followed by 64 lowercase hex digits").
			WithHint("create a key with `supercluster consumer key add`, or hash an existing key with `printf %%s KEY | sha256sum`")
	case k.GetHash() == HashKey(""):
		return fault.Field(field+".hash", "is the hash of an empty key").WithHint("hash the key again")
	case k.GetExpires() != nil && !k.GetExpires().IsValid():
		return fault.Field(field+".expires", "is not a valid timestamp")
	case slices.ContainsFunc(before, func(o *pb.ConsumerKey) bool { return o.GetName() == k.GetName() || o.GetHash() == k.GetHash() }):
		return fault.Field(field, "has the same name or hash as another key").WithHint("use a unique name for each key")
	}
	return valid.Label(field+".name", k.GetName())
}

// distinctConsumer refuses credentials that another consumer of the namespace has. Concurrent writes can pass it: `supercluster auth` then
// takes the credentials for neither.
func distinctConsumer(v *View, in NamespaceKey, m *pb.Consumer) error {
	if other := otherHolder(v, in, usernameIndex(Username(m)), m); other != "" {
		return fault.Field("consumer.username", "%s is already used by consumer %q", valid.Quote(Username(m)), other).
			WithReason(fault.Taken, fault.Details{"name": other}).WithHint("choose another username")
	}
	for i, k := range m.GetKeys() {
		if other := otherHolder(v, in, keyHashIndex(k.GetHash()), m); other != "" {
			return fault.Field(valid.Indexed("consumer.keys", i), "is already a key of consumer %q", other).
				WithReason(fault.Taken, fault.Details{"name": other}).WithHint("use a separate key for each consumer")
		}
	}
	return nil
}

// ConsumerWarnings says that a consumer has a weak hash, or no credentials, as after a file without
// them replaced it.
func ConsumerWarnings(m *pb.Consumer) []string {
	if apr1.IsHash(m.GetPasswordHash()) {
		return []string{"the password has an apr1 (MD5) hash, which is weak; replace it: supercluster consumer password " + m.GetName()}
	}
	if apr1.IsSHA(m.GetPasswordHash()) {
		return []string{"the password has an unsalted SHA-1 hash, which is weak; replace it: supercluster consumer password " + m.GetName()}
	}
	if len(m.GetKeys()) > 0 || m.GetPasswordHash() != "" {
		return nil
	}
	return []string{"the consumer has no key or password; add a key: supercluster consumer key add " + m.GetName()}
}

// The index of targets also finds consumers by their credentials, so that the write of a consumer
// does not read all others.

func usernameIndex(username string) string {
	return policyIndex(record.KindConsumer, "u"+username+"\x00")
}

func keyHashIndex(hash string) string { return policyIndex(record.KindConsumer, "k"+hash+"\x00") }

// credentialIndexes returns the entries of a consumer in the index; none for other records.
func credentialIndexes(p policyView) (all []string) {
	c, ok := p.(*ConsumerView)
	if !ok {
		return nil
	}
	if username := Username(c.Message); username != "" {
		all = append(all, usernameIndex(username)+c.Message.GetName())
	}
	for _, k := range c.Message.GetKeys() {
		all = append(all, keyHashIndex(k.GetHash())+c.Message.GetName())
	}
	return all
}

// reindexConsumer replaces the credentials of a consumer in the index.
func reindexConsumer(p *contentsStep, old, now policyView) {
	for _, at := range credentialIndexes(old) {
		tree.Of(p.targets).Delete(at)
	}
	for _, at := range credentialIndexes(now) {
		tree.Of(p.targets).Set(at, struct{}{})
	}
}

// otherHolder returns the name of a consumer other than m that has the credential of an index
// prefix; empty if there is none.
func otherHolder(v *View, in NamespaceKey, prefix string, m *pb.Consumer) (holder string) {
	c, ok := v.contents(in.Tenant, in.Namespace)
	if !ok {
		return ""
	}
	tree.Of(c.targets).Ascend(prefix, func(at string, _ struct{}) bool {
		name, has := strings.CutPrefix(at, prefix)
		if has && name != m.GetName() {
			holder = name
		}
		return has && holder == ""
	})
	return holder
}
