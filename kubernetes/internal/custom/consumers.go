package custom

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/crypto/bcrypt"
	"k8s.io/apimachinery/pkg/runtime"

	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/owned"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/kubekinds"
	"supercluster/registry/valid"
)

// minKey is the least length of an API key, as in `supercluster consumer key add`. A shorter one could be guessed from its hash.
const minKey = 16

// password is the hash for a version of a Secret. It is kept, because each new hash would be a write to the region.
type password struct{ version, hash string }

// consumerKeys checks the parts of a consumer that refer to its Secret. It returns a copy of the spec without the name
// of the Secret, and the keys in that copy.
func consumerKeys(o *object) (spec map[string]any, secretName string, keys []map[string]any, err error) {
	spec = runtime.DeepCopyJSON(o.spec)
	secretName, _ = spec[kubekinds.SecretField].(string)
	delete(spec, kubekinds.SecretField)
	if _, inline := spec["password_hash"]; inline {
		return nil, "", nil, inlineSecret("password_hash")
	}
	list, _ := spec["keys"].([]any) // the parser reports wrong types
	for i, item := range list {
		key, ok := item.(map[string]any)
		if _, inline := key["hash"]; inline {
			return nil, "", nil, inlineSecret(valid.Indexed("keys", i) + ".hash")
		}
		if key["name"] == kubekinds.PasswordEntry {
			return nil, "", nil, fault.Field(valid.Indexed("keys", i)+".name", "is the entry of the Secret that has the password")
		}
		if ok {
			keys = append(keys, key)
		}
	}
	return spec, secretName, keys, checkSecretName(kubekinds.SecretField, secretName)
}

// checkConsumer validates a consumer without its Secret.
func (c *Controller) checkConsumer(o *object) parsed {
	spec, _, keys, err := consumerKeys(o)
	if err != nil {
		return parsed{invalid: fault.TextOf(err)}
	}
	for i, key := range keys {
		key["hash"] = registry.HashKey(fmt.Sprint(i))
	}
	return c.prepare(o, spec)
}

// readConsumer returns a consumer with the hashes of the entries of its Secret. A mistake in either is an Invalid fault.
func (c *Controller) readConsumer(ctx context.Context, g *group, o *object) (parsed, error) {
	if p := c.checkConsumer(o); p.invalid != "" {
		return p, nil
	}
	spec, name, keys, _ := consumerKeys(o) // it has just succeeded
	s, err := c.readSecret(ctx, g, o.namespace, kubekinds.SecretField, name, kubekinds.ConsumerSecretType)
	if err != nil {
		return parsed{}, err
	}
	unused := maps.Clone(s.Data)
	for i, key := range keys {
		entry := fmt.Sprint(key["name"])
		text := strings.TrimSpace(string(s.Data[entry]))
		if len(text) < minKey {
			return parsed{}, fault.Field(valid.Indexed("keys", i), "the Secret %s has no entry %s with at least %d characters", name, entry, minKey)
		}
		key["hash"] = registry.HashKey(text)
		delete(unused, entry)
	}
	if text, ok := unused[kubekinds.PasswordEntry]; ok {
		delete(unused, kubekinds.PasswordEntry)
		version := fmt.Sprint(s.UID, "/", s.ResourceVersion)
		if spec["password_hash"], err = g.hashPassword(ctx, o.record, version, strings.TrimRight(string(text), "\r\n")); err != nil {
			return parsed{}, err
		}
	}
	p := c.prepare(o, spec)
	for _, entry := range slices.Sorted(maps.Keys(unused)) {
		p.warnings = append(p.warnings, fmt.Sprintf("the entry %s of the Secret %s has no effect, because no key has that name", entry, name))
	}
	return p, nil
}

// hashPassword returns the region's hash if it fits, and otherwise a new one.
func (g *group) hashPassword(ctx context.Context, consumer, version, text string) (string, error) {
	if known := g.passwords[consumer]; known.version == version {
		return known.hash, nil
	}
	if text == "" || len(text) > 72 { // bcrypt compares no more
		return "", fault.Field(kubekinds.SecretField, "the entry %s must have 1 to 72 bytes", kubekinds.PasswordEntry)
	}
	_ = g.records.Read(ctx) // the write reports a region that is down
	hash := []byte(g.records.Stored(record.KindConsumer)[consumer].GetConsumer().GetPasswordHash())
	if cost, err := bcrypt.Cost(hash); err != nil || cost != bcrypt.DefaultCost || bcrypt.CompareHashAndPassword(hash, []byte(text)) != nil {
		if hash, err = bcrypt.GenerateFromPassword([]byte(text), bcrypt.DefaultCost); err != nil {
			return "", err
		}
	}
	g.passwords[consumer] = password{version, string(hash)}
	return string(hash), nil
}

// syncConsumers deletes a consumer whose update is rejected, because the update may have been meant to revoke a key.
func (g *group) syncConsumers(ctx context.Context, documents []owned.Document) (owned.Report, error) {
	report, err := g.records.Sync(ctx, documents)
	var rest []owned.Document
	names := map[string]bool{}
	for i, result := range report.Results {
		names[documents[i].GetConsumer().GetName()] = true
		if result.State == owned.Rejected && result.Revision != 0 {
			report.Results[i].Revision = 0
		} else {
			rest = append(rest, documents[i])
		}
	}
	if err != nil {
		return report, err
	}
	maps.DeleteFunc(g.passwords, func(name string, _ password) bool { return !names[name] })
	if len(rest) < len(documents) {
		second, err := g.records.Sync(ctx, rest)
		report.Leftover = errors.Join(err, second.Leftover)
	}
	return report, nil
}
