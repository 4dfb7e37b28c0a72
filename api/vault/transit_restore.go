package vault

import (
	"cmp"
	"encoding/json"

	"supercluster/api/vault/vaultengines"
	"supercluster/internal/base/fault"
)

// backupKeyTypes has the supported types by the numbers that a backup has for them.
var backupKeyTypes = map[int]string{0: vaultengines.DefaultKeyType, 8: "aes128-gcm96"}

// backupHKDF is the number of the derivation hkdf_sha256.
const backupHKDF = 1

type backupVersion struct {
	Key     []byte `json:"key"`
	Created int64  `json:"creation_time"`
}

// keyBackup is what Vault's endpoint backup/NAME returns, in base64.
type keyBackup struct {
	Policy struct {
		Name          string                `json:"name"`
		Type          int                   `json:"type"`
		Keys          map[int]backupVersion `json:"keys"`
		Derived       bool                  `json:"derived"`
		KDF           int                   `json:"kdf"`
		Convergent    bool                  `json:"convergent_encryption"`
		Template      string                `json:"version_template"`
		MinDecryption int                   `json:"min_decryption_version"`
		MinEncryption int                   `json:"min_encryption_version"`
		MinAvailable  int                   `json:"min_available_version"`
		Deletable     bool                  `json:"deletion_allowed"`
		Exportable    bool                  `json:"exportable"`
		AutoRotate    int64                 `json:"auto_rotate_period"`
	} `json:"policy"`
	// Archive also has the versions below MinDecryption. Its first entry is the version MinAvailable.
	Archive struct {
		Keys []backupVersion `json:"keys"`
	} `json:"archived_keys"`
}

func parseKeyBackup(body params) (*keyBackup, error) {
	text, err := body.binary("backup")
	if err != nil {
		return nil, err
	}
	b := &keyBackup{}
	switch p := &b.Policy; {
	case json.Unmarshal(text, b) != nil: // the error quotes the input
		return nil, fault.Field("backup", "is not the backup of a transit key")
	case backupKeyTypes[p.Type] == "":
		return nil, fault.New(fault.Unsupported, "only keys of the types aes256-gcm96 and aes128-gcm96 can be restored")
	case p.Convergent || p.Template != "" || p.Derived && p.KDF != backupHKDF:
		return nil, fault.New(fault.Unsupported,
			"keys with convergent encryption, a version template or a derivation other than hkdf_sha256 cannot be restored")
	}
	return b, nil
}

func (b *keyBackup) versions() map[int]vaultengines.KeyVersion {
	all := map[int]vaultengines.KeyVersion{}
	for i, v := range b.Archive.Keys {
		if number := b.Policy.MinAvailable + i; len(v.Key) > 0 && number < b.Policy.MinDecryption {
			all[number] = vaultengines.KeyVersion{Material: v.Key, Created: v.Created}
		}
	}
	for number, v := range b.Policy.Keys {
		all[number] = vaultengines.KeyVersion{Material: v.Key, Created: v.Created}
	}
	return all
}

// restoreKey serves restore/NAME, and restore, which takes the name from the backup.
func (h *Handler) restoreKey(req *request) (response, error) {
	body, err := req.body(MaxBody, "backup", "force", "name")
	force, badForce := body.boolean("force")
	b, badBackup := parseKeyBackup(body)
	if err := cmp.Or(err, badForce, badBackup); err != nil {
		return response{}, err
	}
	p := &b.Policy
	name := cmp.Or(req.name, scalar(body["name"]), p.Name)
	if err := vaultengines.CheckName(name); err != nil {
		return response{}, err
	}
	if p.Exportable {
		req.warn("The key cannot be exported from SuperCluster.")
	}
	if p.AutoRotate != 0 {
		req.warn("The key is not rotated automatically in SuperCluster.")
	}
	settings := vaultengines.Key{
		Type: backupKeyTypes[p.Type], Derived: p.Derived, Deletable: p.Deletable,
		MinDecryption: max(p.MinDecryption, 1), MinEncryption: p.MinEncryption,
	}
	return response{}, req.space.RestoreKey(req.ctx, req.mount, name, settings, b.versions(), force)
}
