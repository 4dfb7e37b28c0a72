package flags

import (
	"cmp"
	"slices"
	"strings"
)

// maxVersionDigits keeps the numbers of a version exact in languages that only have floats.
const maxVersionDigits = 15

// version is a semantic version without its build metadata, which has no effect on the order.
type version struct {
	numbers    [3]uint64
	prerelease string
}

func parseVersion(text string) (v version, ok bool) {
	text, build, hasBuild := strings.Cut(strings.TrimPrefix(text, "v"), "+")
	text, prerelease, hasPrerelease := strings.Cut(text, "-")
	if hasBuild && !validIdentifiers(build) || hasPrerelease && !validIdentifiers(prerelease) {
		return version{}, false
	}
	v.prerelease = prerelease
	for i := range v.numbers {
		digits, rest, more := strings.Cut(text, ".")
		if !isNumeric(digits) || len(digits) > maxVersionDigits {
			break
		}
		for _, c := range digits {
			v.numbers[i] = v.numbers[i]*10 + uint64(c-'0')
		}
		if !more {
			return v, true
		}
		text = rest
	}
	return version{}, false
}

func validIdentifiers(text string) bool {
	for id := range strings.SplitSeq(text, ".") {
		if id == "" || strings.ContainsFunc(id, notInIdentifier) {
			return false
		}
	}
	return true
}

func notDigit(c rune) bool { return c < '0' || c > '9' }

func notInIdentifier(c rune) bool {
	return notDigit(c) && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && c != '-'
}

func isNumeric(id string) bool { return id != "" && !strings.ContainsFunc(id, notDigit) }

// compare orders versions by the precedence of Semantic Versioning 2.0.0.
func (v version) compare(other version) int {
	if c := slices.Compare(v.numbers[:], other.numbers[:]); c != 0 {
		return c
	}
	a, b := v.prerelease, other.prerelease
	if a == "" || b == "" {
		return cmp.Compare(len(b), len(a)) // a release follows its prereleases
	}
	for a != "" && b != "" {
		var x, y string
		x, a, _ = strings.Cut(a, ".")
		y, b, _ = strings.Cut(b, ".")
		if c := compareIdentifiers(x, y); c != 0 {
			return c
		}
	}
	return cmp.Compare(len(a), len(b))
}

func compareIdentifiers(a, b string) int {
	switch x, y := isNumeric(a), isNumeric(b); {
	case x && y:
		a, b = strings.TrimLeft(a, "0"), strings.TrimLeft(b, "0")
		return cmp.Or(cmp.Compare(len(a), len(b)), strings.Compare(a, b))
	case x:
		return -1
	case y:
		return 1
	default:
		return strings.Compare(a, b)
	}
}
