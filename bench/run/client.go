package main

import (
	"context"
	"fmt"
	"slices"

	"supercluster/bench/gate"
	"supercluster/bench/measure"
)

// benchClient measures the client libraries: reads from their caches, and how quickly a write
// reaches those caches.
func benchClient(ctx context.Context, opt options) ([]measure.Row, error) {
	var rows []measure.Row
	for _, nodes := range []int{1, 3} {
		more, err := clientRows(ctx, opt, nodes)
		if err != nil {
			return nil, err
		}
		rows = append(rows, more...)
	}
	if opt.quick {
		return rows, nil
	}
	more, err := languageReads(ctx)
	return slices.Concat(rows, more), err
}

func clientRows(ctx context.Context, opt options, nodes int) (rows []measure.Row, err error) {
	s, err := newStage(ctx, opt, nodes)
	if err != nil {
		return nil, err
	}
	defer s.group.Close()
	if nodes == 1 {
		if rows, err = cachedReads(ctx, opt, s); err != nil {
			return nil, err
		}
	}
	for _, clients := range deliverySizes {
		more, err := delivery(ctx, opt, s, nodes, clients)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", deliveryRow(nodes, clients), err)
		}
		rows = append(rows, more...)
	}
	return rows, nil
}

func clientRules(options) []gate.Rule {
	rules := []gate.Rule{{Row: allocationsRow, Unit: "allocations", Want: gate.Exactly, Count: 0, Always: true}}
	for _, clients := range deliverySizes {
		rules = append(rules, some(deliveryRow(1, clients), "ms p50"), some(deliveryRow(3, clients), "ms p50"))
	}
	return rules
}
