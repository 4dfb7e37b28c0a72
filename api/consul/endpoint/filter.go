package endpoint

import (
	"net/http"

	"github.com/hashicorp/go-bexpr"
)

// Filter returns the items that match the request's `filter` expression. It does not change items.
func Filter[T any](r *Request, items []T) ([]T, error) {
	expression := r.Query.Get("filter")
	if expression == "" {
		return items, nil
	}
	evaluator, err := bexpr.CreateEvaluator(expression)
	if err != nil {
		return nil, Errorf(http.StatusInternalServerError, "Failed to create boolean expression evaluator: %v", err)
	}
	matching := make([]T, 0, len(items))
	for _, item := range items {
		matches, err := evaluator.Evaluate(item)
		if err != nil {
			return nil, Errorf(http.StatusInternalServerError, "Failed to evaluate the filter: %v", err)
		}
		if matches {
			matching = append(matching, item)
		}
	}
	return matching, nil
}
