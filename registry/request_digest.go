package registry

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/secrets/envelope"
	"supercluster/upgrade/normalize"
)

// RequestDigest identifies what a write request asks for. It must not be stored, because it allows guessing the secrets of the
// request. Hash returns the form that can be.
type RequestDigest struct {
	content uint64
	// secrets is a hash of the fields that have the option debug_redact. It is nil if none is set.
	secrets *[sha256.Size]byte
}

// DigestRequest returns the digest of a request. It leaves out what an honest retry may change: the options, the condition
// on the current version and the metadata, which a client reads again, and `force`.
func DigestRequest(request proto.Message) RequestDigest {
	var secrets digester
	m := request.ProtoReflect()
	content := append(make([]byte, 0, 256), m.Descriptor().Name()...)
	content = secrets.appendMessage(content, m, true)
	sum := sha256.Sum256(content)
	d := RequestDigest{content: binary.BigEndian.Uint64(sum[:])}
	if len(secrets.text) > 0 {
		d.secrets = new(sha256.Sum256(secrets.text))
	}
	return d
}

// HasSecrets reports whether Hash depends on its key.
func (d RequestDigest) HasSecrets() bool { return d.secrets != nil }

// Hash returns the hash that is stored with the request's ID. Without a key, it does not cover the secrets. The key must not be dynamic.
func (d RequestDigest) Hash(key *envelope.Key) record.RequestHash {
	h := record.RequestHash{Content: d.content}
	if d.secrets == nil || key == nil {
		return h
	}
	mac := hmac.New(sha256.New, key.Bytes())
	mac.Write(append(binary.BigEndian.AppendUint64([]byte("supercluster request hash"), d.content), d.secrets[:]...))
	h.Secrets = binary.BigEndian.Uint64(mac.Sum(nil))
	h.Key, _ = strconv.ParseUint(key.ID(), 16, 64) // an ID has 16 hex digits
	return h
}

// digester encodes a message without ambiguity, and diverts its secrets to text.
type digester struct{ text []byte }

func (d *digester) appendMessage(b []byte, m protoreflect.Message, top bool) []byte {
	if len(m.GetUnknown()) > 0 { // a request that the previous release forwards can have another form
		opened := proto.Clone(m.Interface())
		normalize.Message(opened)
		m = opened.ProtoReflect()
	}
	for fields, i := m.Descriptor().Fields(), 0; i < fields.Len(); i++ {
		f := fields.Get(i)
		if !m.Has(f) || variesInRetries(m, f, top) {
			continue
		}
		b = binary.AppendUvarint(b, uint64(f.Number()))
		if options, _ := f.Options().(*descriptorpb.FieldOptions); options.GetDebugRedact() {
			d.text = d.appendField(d.text, f, m.Get(f))
		} else {
			b = d.appendField(b, f, m.Get(f))
		}
	}
	return append(b, 0)
}

func variesInRetries(m protoreflect.Message, f protoreflect.FieldDescriptor, top bool) bool {
	switch f.Name() {
	case "options", "expect_revision", "expect_version", "create_only", "force":
		return top
	case "format": // a client that keeps the stored format reads text where it first sent none
		entry, ok := m.Interface().(*pb.Config)
		return ok && entry.GetFormat() == pb.Format_FORMAT_TEXT
	case "meta", "source":
		return f.Message() != nil && (f.Message().Name() == "Meta" || f.Message().Name() == "Source")
	}
	return false
}

func (d *digester) appendField(b []byte, f protoreflect.FieldDescriptor, v protoreflect.Value) []byte {
	switch {
	case f.IsList():
		list := v.List()
		b = binary.AppendUvarint(b, uint64(list.Len()))
		for i := range list.Len() {
			b = d.appendValue(b, f, list.Get(i))
		}
	case f.IsMap():
		var keys []protoreflect.MapKey
		for key := range v.Map().Range {
			keys = append(keys, key)
		}
		slices.SortFunc(keys, func(x, y protoreflect.MapKey) int { return strings.Compare(x.String(), y.String()) })
		b = binary.AppendUvarint(b, uint64(len(keys)))
		for _, key := range keys {
			b = d.appendValue(d.appendValue(b, f.MapKey(), key.Value()), f.MapValue(), v.Map().Get(key))
		}
	default:
		b = d.appendValue(b, f, v)
	}
	return b
}

func (d *digester) appendValue(b []byte, f protoreflect.FieldDescriptor, v protoreflect.Value) []byte {
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return d.appendMessage(b, v.Message(), false)
	case protoreflect.BytesKind:
		b = binary.AppendUvarint(b, uint64(len(v.Bytes())))
		if len(v.Bytes()) > 4*sha256.Size { // saves copying a large value
			sum := sha256.Sum256(v.Bytes())
			return append(b, sum[:]...)
		}
		return append(b, v.Bytes()...)
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return binary.AppendUvarint(b, math.Float64bits(v.Float()))
	default:
		text := v.String()
		return append(binary.AppendUvarint(b, uint64(len(text))), text...)
	}
}
