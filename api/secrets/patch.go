package secrets

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
)

// resolvePatch returns a request in which merge_json and merge_labels have been applied to the
// current state of the secret. It does not change its argument.
func resolvePatch(ctx context.Context, d *store.Draft, req *pb.PutSecretRequest) (*pb.PutSecretRequest, error) {
	switch {
	case req.GetMergeJson() && (!req.GetMerge() || req.GetValue() == nil):
		return nil, fault.Field("merge_json", "requires merge and a value")
	case req.GetMergeLabels() && !slices.Contains(req.GetUpdate(), "labels"):
		return nil, fault.Field("merge_labels", "requires that update lists labels")
	case len(req.GetRemoveLabels()) > 0 && !req.GetMergeLabels():
		return nil, fault.Field("remove_labels", "requires merge_labels")
	case (req.GetUpdateOnly() || req.GetMergeJson()) && !d.Exists:
		return nil, existing(d)
	case !req.GetMergeJson() && !req.GetMergeLabels():
		return req, nil
	}
	req = proto.CloneOf(req)
	if req.GetMergeLabels() {
		patchLabels(d.Secret.GetLabels(), req)
	}
	if !req.GetMergeJson() || len(req.GetValue().GetJsonFields()) == 0 {
		return req, nil
	}
	current, err := d.Current(ctx)
	if err != nil {
		return nil, err
	}
	return req, patchFields(current, req)
}

func patchLabels(current map[string]string, req *pb.PutSecretRequest) {
	labels := map[string]string{}
	maps.Copy(labels, current)
	for _, key := range req.GetRemoveLabels() {
		delete(labels, key)
	}
	maps.Copy(labels, req.GetSettings().GetLabels())
	if req.Settings == nil {
		req.Settings = &pb.SecretSettings{}
	}
	req.Settings.Labels = labels
}

// patchFields replaces each JSON field of a request with the result of applying it to the current one.
func patchFields(current *pb.SecretValue, req *pb.PutSecretRequest) error {
	value := req.GetValue()
	if err := secretspec.CheckValue(value); err != nil {
		return err
	}
	for _, name := range slices.Clone(value.GetJsonFields()) {
		switch patch := decodeJSON(value.GetFields()[name]).(type) {
		case nil:
			secretspec.RemoveField(value, name)
			req.RemoveFields = append(req.RemoveFields, name)
		case map[string]any:
			var target any
			if slices.Contains(current.GetJsonFields(), name) {
				target = decodeJSON(current.GetFields()[name])
			}
			var text bytes.Buffer
			encoder := json.NewEncoder(&text)
			encoder.SetEscapeHTML(false)
			if encoder.Encode(mergePatch(target, patch)) != nil {
				return fault.New(fault.Internal, "cannot encode a merged field")
			}
			value.Fields[name] = strings.TrimSuffix(text.String(), "\n")
		}
	}
	return nil
}

// decodeJSON decodes text that CheckValue has accepted. Numbers keep their digits.
func decodeJSON(text string) (v any) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	_ = decoder.Decode(&v)
	return v
}

// mergePatch implements RFC 7396. It may change target.
func mergePatch(target, patch any) any {
	members, ok := patch.(map[string]any)
	if !ok {
		return patch
	}
	merged, ok := target.(map[string]any)
	if !ok {
		merged = map[string]any{}
	}
	for key, value := range members {
		if value == nil {
			delete(merged, key)
		} else {
			merged[key] = mergePatch(merged[key], value)
		}
	}
	return merged
}

// keptTypes returns the fields in keep_types that hold JSON. Its errors do not name the current
// type, because the caller may not be allowed to reveal the secret.
func keptTypes(current *pb.SecretValue, req *pb.PutSecretRequest) (typed []string, err error) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(req.GetKeepTypes()))) {
		text, given := secretspec.Field(req.GetValue(), name)
		switch {
		case !given || slices.Contains(req.GetValue().GetJsonFields(), name):
			return nil, fault.Field("keep_types", "must list only fields that are written, and not as JSON")
		case !slices.Contains(current.GetJsonFields(), name):
		case !json.Valid(text) || reflect.TypeOf(decodeJSON(string(text))) != reflect.TypeOf(decodeJSON(current.GetFields()[name])):
			return nil, fault.New(fault.Invalid, "the new value of field %q does not have the JSON type of the current one", name).
				WithHint("correct the value, or change the type by writing the field as text or as JSON")
		default:
			typed = append(typed, name)
		}
	}
	return typed, nil
}
