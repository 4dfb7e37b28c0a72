package endpoint

import (
	"net/http"
	"reflect"

	"supercluster/api/consul/filter"
)

// Filter returns the items that match the request's `filter` expression. It does not change items. An
// invalid expression is an error even if there are none.
func Filter[T any](r *Request, items []T) ([]T, error) {
	expression := r.Query.Get("filter")
	if expression == "" {
		return items, nil
	}
	if t := reflect.TypeFor[*T](); r.filtered != t { // a blocking query filters more than once
		compiled, err := filter.Compile(expression, t)
		if err != nil {
			return nil, Errorf(http.StatusInternalServerError, "Failed to create boolean expression evaluator: %v", err)
		}
		r.filter, r.filtered = compiled, t
	}
	matching := []T{}
	for i := range items {
		if r.filter.Matches(&items[i]) {
			matching = append(matching, items[i])
		}
	}
	return matching, nil
}
