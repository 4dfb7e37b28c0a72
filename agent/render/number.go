package render

import (
	"encoding/json"
	"errors"
	"math/big"
	"reflect"
	"strings"

	"supercluster/agent/data"
)

// The built-in comparisons reject an integer and a float. An entry has no such distinction: a
// ratio can change from 0.5 to 1.

// number converts any numeric type to an exact fraction.
func number(value any) (*big.Rat, bool) {
	text := ""
	switch v := reflect.ValueOf(value); {
	case v.CanInt():
		return new(big.Rat).SetInt64(v.Int()), true
	case v.CanFloat():
		text = data.Decimal(v.Float()).String() // so that 0.1 + 0.2 is 0.3
	default:
		if large, ok := value.(json.Number); ok && len(large) < 100 && !strings.ContainsAny(string(large), "eE") {
			text = string(large)
		}
	}
	return new(big.Rat).SetString(text)
}

func compare(a, b any) (int, error) {
	x, isNumber := number(a)
	if y, ok := number(b); ok && isNumber {
		return x.Cmp(y), nil
	}
	s, isString := a.(string)
	if t, ok := b.(string); ok && isString {
		return strings.Compare(s, t), nil
	}
	return 0, errors.New("the values have incompatible types; `key` returns text, which `parseJSON` converts")
}

func ordered(accept func(order int) bool) func(a, b any) (bool, error) {
	return func(a, b any) (bool, error) {
		order, err := compare(a, b)
		return accept(order), err
	}
}

func equalsAny(a, first any, others ...any) (bool, error) {
	for _, b := range append([]any{first}, others...) {
		if same, err := equal(a, b); same || err != nil {
			return same, err
		}
	}
	return false, nil
}

func equal(a, b any) (bool, error) {
	if a == nil || b == nil || reflect.TypeOf(a) == reflect.TypeOf(b) {
		return reflect.DeepEqual(a, b), nil
	}
	order, err := compare(a, b)
	return order == 0 && err == nil, err
}

// arithmetic returns a function that computes "subject operator operand". Dividing two whole
// numbers discards the remainder.
func arithmetic(operator byte) func(operand, subject any) (any, error) {
	return func(operand, subject any) (any, error) {
		x, okX := number(subject)
		y, okY := number(operand)
		switch {
		case !okX || !okY:
			return nil, errors.New("expected two numbers; `key` returns text, which `parseJSON` converts")
		case operator == '+':
			x.Add(x, y)
		case operator == '-':
			x.Sub(x, y)
		case operator == '*':
			x.Mul(x, y)
		case y.Sign() == 0:
			return nil, errors.New("division by zero")
		case x.IsInt() && y.IsInt():
			x.SetInt(new(big.Int).Quo(x.Num(), y.Num()))
		default:
			x.Quo(x, y)
		}
		if !x.IsInt() {
			f, _ := x.Float64()
			return data.Number(f), nil
		}
		if !x.Num().IsInt64() {
			return nil, errors.New("the result does not fit in 64 bits")
		}
		return data.Integer(x.Num().Int64()), nil
	}
}
