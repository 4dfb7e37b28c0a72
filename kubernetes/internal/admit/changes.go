package admit

import (
	"errors"
	"reflect"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/json"
)

// applyChanges applies the difference between two pods to the JSON from which the first was decoded.
// Encoding the second instead would drop the fields of Kubernetes versions newer than our types.
func applyChanges(raw []byte, before, after *corev1.Pod) ([]byte, error) {
	var document map[string]any
	from, fromErr := runtime.DefaultUnstructuredConverter.ToUnstructured(before)
	to, toErr := runtime.DefaultUnstructuredConverter.ToUnstructured(after)
	if err := errors.Join(fromErr, toErr, json.Unmarshal(raw, &document)); err != nil {
		return nil, err
	}
	return json.Marshal(merge(document, from, to))
}

func merge(raw, before, after any) any {
	switch after := after.(type) {
	case map[string]any:
		out, ok := raw.(map[string]any)
		if !ok {
			return after
		}
		old, _ := before.(map[string]any)
		for key := range old {
			if _, kept := after[key]; !kept {
				delete(out, key)
			}
		}
		for key, value := range after {
			if !reflect.DeepEqual(old[key], value) {
				out[key] = merge(out[key], old[key], value)
			}
		}
		return out
	case []any:
		rawItems, oldItems := byName(raw), byName(before)
		for i, item := range after {
			after[i] = merge(rawItems[nameOf(item)], oldItems[nameOf(item)], item)
			delete(rawItems, nameOf(item)) // a name can repeat
		}
	}
	return after
}

// byName indexes a list of containers, volumes or the like.
func byName(list any) map[string]any {
	items, _ := list.([]any)
	index := make(map[string]any, len(items))
	for _, item := range items {
		if name := nameOf(item); name != "" {
			index[name] = item
		}
	}
	return index
}

func nameOf(item any) string {
	object, _ := item.(map[string]any)
	name, _ := object["name"].(string)
	return name
}
