package registry

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/textfile"
	"supercluster/secrets/envelope"
)

// The form of a secret, as Standard Webhooks specifies it.
const (
	webhookSecretPrefix = "whsec_"
	minWebhookKey       = 24
	maxWebhookKey       = 64

	webhookSecretHint = `generate one with: echo "whsec_$(openssl rand -base64 32)"`
)

func withoutSecrets(m *pb.Webhook) *pb.Webhook {
	out := proto.CloneOf(m)
	out.Secret, out.PreviousSecret, out.Sealed = "", "", nil
	return out
}

// webhookKey decodes a secret. No error shows any part of it.
func webhookKey(field, secret string) ([]byte, error) {
	text, ok := strings.CutPrefix(secret, webhookSecretPrefix)
	key, err := base64.StdEncoding.DecodeString(text)
	switch {
	case !ok || err != nil:
		return nil, fault.Field(field, "must be %s followed by base64 with padding", webhookSecretPrefix).WithHint("%s", webhookSecretHint)
	case len(key) < minWebhookKey || len(key) > maxWebhookKey:
		return nil, fault.Field(field, "has %d bytes, but must have between %d and %d", len(key), minWebhookKey, maxWebhookKey).
			WithHint("%s", webhookSecretHint)
	}
	return key, nil
}

// WebhookKey decodes a signing secret, ignoring the white space that files and tools add.
func WebhookKey(field, secret string) ([]byte, error) {
	return webhookKey(field, strings.TrimSpace(textfile.Decode(secret)))
}

// normalWebhookSecrets validates the secrets, and removes the white space that files and tools add.
func normalWebhookSecrets(m *pb.Webhook) error {
	normal := func(field string, secret *string) error {
		if *secret == "" {
			return nil
		}
		key, err := WebhookKey(field, *secret)
		if err == nil {
			*secret = webhookSecretPrefix + base64.StdEncoding.EncodeToString(key)
		}
		return err
	}
	if m.GetSecret() == "" && m.GetPreviousSecret() != "" {
		return fault.Field("webhook.previous_secret", "requires secret").WithHint("set both, or omit both to keep the stored secrets")
	}
	return cmp.Or(normal("webhook.secret", &m.Secret), normal("webhook.previous_secret", &m.PreviousSecret))
}

// sealSecrets encrypts the secrets of a webhook that is to be written. Without new ones it keeps
// those of the stored version, which may be nil, and reports that. A rollback does so too, so that
// it does not revive a leaked secret, unless it changes the URL.
func sealSecrets(m *pb.Webhook, old *WebhookView, w Write) (kept bool, err error) {
	const field = "webhook.secret"
	if old != nil && m.GetSecret() != "" {
		w.Secrets = w.Secrets.Replacing()
	}
	switch current, err := w.Secrets.Resolve(""); {
	case err != nil:
		return false, err
	case current == nil:
		return false, fault.New(fault.Unsupported, "this server has no encryption key for webhook secrets").
			WithHint("set secrets.key to a key file that is identical on every server in the region (`openssl rand -base64 32`)")
	case m.GetSecret() != "":
		s, err := w.Secrets.Seal(webhookSealedFor(m), []byte(m.GetSecret()+" "+m.GetPreviousSecret()), w.NewID)
		m.Secret, m.PreviousSecret, m.Sealed = "", "", &pb.SealedKey{Key: s.Key, DataKey: s.DataKey, Data: s.Data}
		return false, err
	case old != nil && old.Message.GetUrl() == m.GetUrl():
		m.Sealed = old.Message.GetSealed()
		return true, nil
	case m.GetSealed() != nil:
		_, err := OpenWebhookKeys(w.Secrets, m)
		return false, err
	case old != nil:
		return false, fault.Field(field, "is required when the URL changes").
			WithHint("set the secret of the new receiver, which may be the same as before")
	default:
		return false, fault.Field(field, "is missing").WithHint("%s", webhookSecretHint)
	}
}

// webhookSealedFor includes the URL. Otherwise a writer who does not know the secret could have
// requests signed for an endpoint of their own, and replay them to the real receiver.
func webhookSealedFor(m *pb.Webhook) string {
	return strings.Join([]string{"webhook", m.GetTenant(), m.GetNamespace(), m.GetName(), m.GetUrl()}, "/")
}

// OpenWebhookKeys decrypts the signing keys of a stored webhook, the current one first. k may be nil.
func OpenWebhookKeys(k *envelope.Key, m *pb.Webhook) (keys [][]byte, err error) {
	s := m.GetSealed()
	if k, err = k.Resolve(s.GetKey()); err != nil {
		return nil, err
	} else if k == nil {
		return nil, fault.New(fault.Unsupported, "cannot decrypt the secret: secrets.key is not set").
			WithHint("set it to the file with key %s", s.GetKey())
	}
	plain, err := k.Open(webhookSealedFor(m), envelope.Sealed{Key: s.GetKey(), DataKey: s.GetDataKey(), Data: s.GetData()})
	if why, failed := fault.As(err); failed {
		return nil, fault.New(why.Kind, "cannot decrypt the secret: %s", why.Message).WithHint("%s", why.Hint)
	}
	for _, secret := range strings.Fields(string(plain)) {
		key, err := webhookKey("webhook.secret", secret)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// webhookSecretProblems names the webhooks whose secrets cannot be decrypted with key.
func webhookSecretProblems(v *View, key *envelope.Key) []string {
	var names []string
	var first *fault.Error
	for tenant := range v.Tenants() {
		for _, w := range v.TenantWebhooks(tenant.GetName()) {
			_, err := OpenWebhookKeys(key, w.Message)
			if why, failed := fault.As(err); failed {
				first = cmp.Or(first, why)
				names = append(names, tenant.GetName()+"/"+w.Message.GetNamespace()+"/"+w.Message.GetName())
			}
		}
	}
	if first == nil {
		return nil
	}
	return []string{fmt.Sprintf("%s: %s; %s", secretOwners("webhook", names), first.Message, first.Hint)}
}
