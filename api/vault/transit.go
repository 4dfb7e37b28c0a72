package vault

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"net/http"

	"supercluster/api/vault/vaultengines"
	"supercluster/internal/base/fault"
)

const (
	maxBatch = 10_000

	keyPlaintext  = "plaintext"
	keyCiphertext = "ciphertext"
	keyContext    = "context"
	keyAssociated = "associated_data"
	keyVersion    = "key_version"
	keyBatch      = "batch_input"
	keyPartial    = "partial_failure_response_code"
)

// transitKeys has the parameters that all operations on ciphertext know.
var transitKeys = []string{keyContext, keyAssociated, keyVersion, keyBatch, keyPartial, "nonce", "reference", "padding_scheme"}

var (
	encryptKeys = append([]string{keyPlaintext, "type", "convergent_encryption"}, transitKeys...)
	decryptKeys = append([]string{keyCiphertext}, transitKeys...)

	encryptExisting = methodEncrypt.guard(encrypt(false))
	encryptWithNew  = methodWrite.guard(encrypt(true))
)

// step is the work on one item of a request.
type step func(c *vaultengines.Cipher, item params, b vaultengines.Binding) (object, error)

// encryptOrCreate creates a missing key, for which the caller needs the capability create.
func (h *Handler) encryptOrCreate(req *request) (response, error) {
	if k, err := req.space.Key(req.ctx, req.mount, req.name); err != nil {
		return response{}, err
	} else if k != nil {
		return encryptExisting(h, req)
	}
	req.capability = capCreate
	return encryptWithNew(h, req)
}

func encrypt(create bool) operation {
	return func(_ *Handler, req *request) (response, error) {
		body, err := req.body(MaxBody, encryptKeys...)
		items, badItems := itemsOf(body)
		if err := cmp.Or(err, badItems); err != nil {
			return response{}, err
		}
		if create {
			if err := body.rejectAny("convergent_encryption"); err != nil {
				return response{}, err
			}
			if _, err := req.space.CreateKey(req.ctx, req.mount, req.name, scalar(body["type"]), scalar(items[0][keyContext]) != ""); err != nil {
				return response{}, err
			}
		}
		return req.eachItem(body, items, func(c *vaultengines.Cipher, item params, b vaultengines.Binding) (object, error) {
			plaintext, err := item.binary(keyPlaintext)
			if err != nil || isNull(item[keyPlaintext]) {
				return nil, cmp.Or[error](err, fault.New(fault.Invalid, "missing plaintext to encrypt"))
			}
			return req.seal(c, plaintext, item, b)
		})
	}
}

func (req *request) seal(c *vaultengines.Cipher, plaintext []byte, item params, b vaultengines.Binding) (object, error) {
	version, err := item.count(keyVersion)
	if err != nil {
		return nil, err
	}
	ciphertext, version, err := c.Encrypt(req.ctx, plaintext, version, b)
	return object{keyCiphertext: ciphertext, keyVersion: version}, err
}

func (h *Handler) decrypt(req *request) (response, error) {
	return req.eachPlaintext(func(_ *vaultengines.Cipher, plaintext []byte, _ params, _ vaultengines.Binding) (object, error) {
		return object{keyPlaintext: base64.StdEncoding.EncodeToString(plaintext)}, nil
	})
}

func (h *Handler) rewrap(req *request) (response, error) { return req.eachPlaintext(req.seal) }

// eachPlaintext decrypts the items of a request, and passes each to use.
func (req *request) eachPlaintext(use func(*vaultengines.Cipher, []byte, params, vaultengines.Binding) (object, error)) (response, error) {
	body, err := req.body(MaxBody, decryptKeys...)
	items, badItems := itemsOf(body)
	if err := cmp.Or(err, badItems); err != nil {
		return response{}, err
	}
	return req.eachItem(body, items, func(c *vaultengines.Cipher, item params, b vaultengines.Binding) (object, error) {
		plaintext, err := c.Decrypt(req.ctx, scalar(item[keyCiphertext]), b)
		if err != nil {
			return nil, err
		}
		return use(c, plaintext, item, b)
	})
}

// dataKey generates a key for the client's own use, and returns it encrypted, and if reveal is set also in clear.
func dataKey(reveal bool) operation {
	return func(_ *Handler, req *request) (response, error) {
		body, err := req.body(smallBody, "bits", keyContext, keyAssociated, keyVersion, "nonce", "padding_scheme")
		bits, badBits := body.count("bits")
		if err := cmp.Or(err, badBits); err != nil {
			return response{}, err
		}
		if bits = cmp.Or(bits, 256); bits != 128 && bits != 256 && bits != 512 {
			return response{}, fault.Field("bits", "must be 128, 256 or 512")
		}
		return req.eachItem(nil, []params{body}, func(c *vaultengines.Cipher, item params, b vaultengines.Binding) (object, error) {
			key := make([]byte, bits/8)
			_, _ = rand.Read(key) // crypto/rand does not fail
			result, err := req.seal(c, key, item, b)
			if err == nil && reveal {
				result[keyPlaintext] = key
			}
			return result, err
		})
	}
}

// itemsOf returns the items of a batch, or else the body as the only item.
func itemsOf(body params) (items []params, err error) {
	if isNull(body[keyBatch]) {
		return []params{body}, nil
	}
	var raws []json.RawMessage
	if json.Unmarshal(body[keyBatch], &raws) != nil || len(raws) == 0 || len(raws) > maxBatch {
		return nil, fault.Field(keyBatch, "must be a list of 1 to %d items", maxBatch)
	}
	if json.Unmarshal(body[keyBatch], &items) != nil {
		return nil, fault.Field(keyBatch, "must have only objects as items")
	}
	return items, body.rejectAny(keyContext, keyAssociated, keyVersion) // they would not apply to the items
}

// eachItem takes a step for each item. In a batch, invalid input fails only its own item.
func (req *request) eachItem(body params, items []params, do step) (response, error) {
	partial, badPartial := body.count(keyPartial)
	k, err := req.space.Key(req.ctx, req.mount, req.name)
	c, noKey := req.space.Cipher(req.mount, k)
	if err := cmp.Or(badPartial, err, noKey); err != nil {
		return response{}, err
	}
	if partial != 0 && (partial < http.StatusOK || partial > 599) {
		return response{}, fault.Field(keyPartial, "must be an HTTP status code")
	}
	results, failed, unused := make([]object, len(items)), 0, false
	for i, item := range items {
		unused = unused || !k.Derived && scalar(item[keyContext]) != ""
		results[i], err = takeStep(c, item, do)
		if isNull(body[keyBatch]) {
			break
		}
		if e, ok := fault.As(err); ok && (e.Kind == fault.Invalid || e.Kind == fault.Unsupported) {
			results[i], failed = object{"error": e.Text()}, failed+1
		} else if err != nil {
			return response{}, err
		}
		results[i]["reference"] = scalar(item["reference"])
	}
	if unused {
		req.warn("The context has no effect, because the key is not derived.")
	}
	if isNull(body[keyBatch]) {
		return response{data: results[0]}, err
	}
	resp := response{data: object{"batch_results": results}}
	if failed == len(items) {
		resp.status = http.StatusBadRequest
	} else if failed > 0 {
		resp.status = cmp.Or(partial, http.StatusBadRequest)
	}
	return resp, nil
}

func takeStep(c *vaultengines.Cipher, item params, do step) (object, error) {
	context, badContext := item.binary(keyContext)
	associated, badAssociated := item.binary(keyAssociated)
	if err := cmp.Or(badContext, badAssociated, item.rejectAny("nonce", "padding_scheme")); err != nil {
		return nil, err
	}
	return do(c, item, vaultengines.Binding{Context: context, AssociatedData: associated})
}
