package vault

import (
	"cmp"
	"strconv"

	"supercluster/api/vault/vaultengines"
)

var transitPaths = []enginePath{
	{"encrypt/", "", endpoint{write: (*Handler).encryptOrCreate}},
	{"decrypt/", "", endpoint{write: methodReveal.guard((*Handler).decrypt)}},
	{"rewrap/", "", endpoint{write: methodEncrypt.guard((*Handler).rewrap)}},
	{"datakey/plaintext/", "", endpoint{write: methodReveal.guard(dataKey(true))}},
	{"datakey/wrapped/", "", endpoint{write: methodEncrypt.guard(dataKey(false))}},
	{"keys", "", endpoint{list: methodRead.guard((*Handler).listKeys)}},
	{"keys/", "", endpoint{
		read: methodRead.guard((*Handler).readKey), write: methodWrite.guard((*Handler).createKey), remove: methodWrite.guard((*Handler).deleteKey),
	}},
	{"keys/", "/rotate", endpoint{write: methodWrite.guard((*Handler).rotateKey)}},
	{"keys/", "/config", endpoint{write: methodWrite.guard((*Handler).configureKey)}},
	{"restore", "", endpoint{write: methodWrite.guard((*Handler).restoreKey)}},
	{"restore/", "", endpoint{write: methodWrite.guard((*Handler).restoreKey)}},
}

// unsupportedKeySettings can only have their defaults.
var unsupportedKeySettings = []string{
	"exportable", "allow_plaintext_backup", "convergent_encryption", "auto_rotate_period", "key_size", "managed_key_name", "managed_key_id",
	"parameter_set", "hybrid_key_type_ec", "hybrid_key_type_pqc",
}

func describeKey(req *request, k *vaultengines.Key, err error) (response, error) {
	if k == nil || err != nil {
		return notFound, err
	}
	versions := object{}
	for version, created := range k.Versions() {
		versions[strconv.Itoa(version)] = created
	}
	data := object{
		"name": req.name, "type": k.Type, "keys": versions, "latest_version": k.Latest(), "derived": k.Derived, "deletion_allowed": k.Deletable,
		"min_decryption_version": k.MinDecryption, "min_encryption_version": k.MinEncryption, "min_available_version": 0,
		"exportable": false, "allow_plaintext_backup": false, "auto_rotate_period": 0, "imported_key": false,
		"supports_encryption": true, "supports_decryption": true, "supports_derivation": true, "supports_signing": false,
	}
	if k.Derived {
		data["kdf"], data["convergent_encryption"] = "hkdf_sha256", false
	}
	return response{data: data}, nil
}

func (h *Handler) listKeys(req *request) (response, error) {
	return listed(req.space.Keys(req.ctx, req.mount))
}

func (h *Handler) readKey(req *request) (response, error) {
	k, err := req.space.Key(req.ctx, req.mount, req.name)
	return describeKey(req, k, err)
}

func (h *Handler) createKey(req *request) (response, error) {
	body, err := req.body(smallBody, append([]string{"type", "derived"}, unsupportedKeySettings...)...)
	derived, badDerived := body.boolean("derived")
	if err := cmp.Or(err, badDerived, body.rejectAny(unsupportedKeySettings...)); err != nil {
		return response{}, err
	}
	keyType := cmp.Or(scalar(body["type"]), vaultengines.DefaultKeyType)
	k, err := req.space.CreateKey(req.ctx, req.mount, req.name, keyType, derived)
	if err == nil && (k.Type != keyType || k.Derived != derived) {
		req.warn("key %s already existed, and its settings are unchanged", req.name)
	}
	return describeKey(req, k, err)
}

func (h *Handler) rotateKey(req *request) (response, error) {
	body, err := req.body(smallBody, unsupportedKeySettings...)
	if err := cmp.Or(err, body.rejectAny(unsupportedKeySettings...)); err != nil {
		return response{}, err
	}
	k, err := req.space.RotateKey(req.ctx, req.mount, req.name)
	return describeKey(req, k, err)
}

func (h *Handler) configureKey(req *request) (response, error) {
	const keyDecrypt, keyEncrypt, keyDeletable = "min_decryption_version", "min_encryption_version", "deletion_allowed"
	body, err := req.body(smallBody, append([]string{keyDecrypt, keyEncrypt, keyDeletable}, unsupportedKeySettings...)...)
	decrypt, badDecrypt := body.count(keyDecrypt)
	encrypt, badEncrypt := body.count(keyEncrypt)
	deletable, badDeletable := body.boolean(keyDeletable)
	if err := cmp.Or(err, badDecrypt, badEncrypt, badDeletable, body.rejectAny(unsupportedKeySettings...)); err != nil {
		return response{}, err
	}
	k, err := req.space.ConfigureKey(req.ctx, req.mount, req.name, func(k *vaultengines.Key) {
		setIf(body, keyDecrypt, &k.MinDecryption, max(decrypt, 1))
		setIf(body, keyEncrypt, &k.MinEncryption, encrypt)
		setIf(body, keyDeletable, &k.Deletable, deletable)
	})
	return describeKey(req, k, err)
}

func (h *Handler) deleteKey(req *request) (response, error) {
	return response{}, req.space.DeleteKey(req.ctx, req.mount, req.name)
}
