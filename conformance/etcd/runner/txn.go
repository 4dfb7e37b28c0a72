package runner

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/tests/v3/framework/config"
)

// word matches a quoted string, or a word outside parentheses.
var word = regexp.MustCompile(`"(?:\\.|[^"\\])*"|[^\s()"]+`)

// parseAll parses lines in the syntax of `etcdctl txn`.
func parseAll[T any](lines []string, parse func(words []string) (T, bool)) (all []T, err error) {
	for _, line := range lines {
		words := word.FindAllString(line, -1)
		for i, w := range words {
			if unquoted, err := strconv.Unquote(w); err == nil {
				words[i] = unquoted
			}
		}
		one, ok := parse(words)
		if !ok {
			return nil, fmt.Errorf("cannot parse %q", line)
		}
		all = append(all, one)
	}
	return all, nil
}

func parseCompare(words []string) (clientv3.Cmp, bool) {
	if len(words) != 4 {
		return clientv3.Cmp{}, false
	}
	if words[0] == "value" {
		return clientv3.Compare(clientv3.Value(words[1]), words[2], words[3]), true
	}
	version, err := strconv.Atoi(words[3])
	return clientv3.Compare(clientv3.Version(words[1]), words[2], version), err == nil && words[0] == "version"
}

func parseOp(words []string) (clientv3.Op, bool) {
	switch {
	case len(words) == 2 && words[0] == "get":
		return clientv3.OpGet(words[1]), true
	case len(words) == 3 && words[0] == "put":
		return clientv3.OpPut(words[1], words[2]), true
	default:
		return clientv3.Op{}, false
	}
}

func (c client) Txn(ctx context.Context, compares, success, failure []string, _ config.TxnOptions) (*clientv3.TxnResponse, error) {
	conditions, ifErr := parseAll(compares, parseCompare)
	then, thenErr := parseAll(success, parseOp)
	otherwise, elseErr := parseAll(failure, parseOp)
	if err := errors.Join(ifErr, thenErr, elseErr); err != nil {
		return nil, err
	}
	return c.KV.Txn(ctx).If(conditions...).Then(then...).Else(otherwise...).Commit()
}
