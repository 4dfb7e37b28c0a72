package resources

import (
	"slices"
	"strconv"
	"strings"
)

// A claim with n dots can be read in 2^n ways. Up to anyDots all readings are tried, up to
// oneNameDots those in which a single name has dots, and beyond that only claimPath.
const anyDots, oneNameDots = 6, 20

// maxCountedReadings bounds the descriptor entries for one claim, which each request evaluates.
const maxCountedReadings = 16

// claimPath splits the name of a nested claim. One that is a URL is a single name, whatever dots it has.
func claimPath(claim string) []string {
	if strings.Contains(claim, "://") {
		return []string{claim}
	}
	return strings.Split(claim, ".")
}

// claimPaths returns the readings of a claim's name, claimPath first: each dot either separates
// two levels or is part of a name.
func claimPaths(claim string) [][]string {
	usual, parts := claimPath(claim), strings.Split(claim, ".")
	var all [][]string
	switch dots := len(parts) - 1; {
	case dots <= anyDots:
		all = groupings(parts, len(parts))
	case dots <= oneNameDots:
		all = groupings(parts, 1)
	}
	return slices.Insert(slices.DeleteFunc(all, func(path []string) bool { return slices.Equal(path, usual) }), 0, usual)
}

// claimParts returns the parts of a limit's key for a claim: one for each reading of its name.
func claimParts(entry, claim string, who identity) (all []keyPart) {
	paths := claimPaths(claim)
	for n, path := range paths[:min(len(paths), maxCountedReadings)] {
		name := entry
		if n > 0 {
			name = strconv.Itoa(n)
		}
		all = append(all, fromMetadata(name, noValue, who.claimsIn, append([]string{who.claims}, path...)...))
	}
	return all
}

// groupings returns the ways to join adjacent parts with dots into at most `joined` longer names.
func groupings(parts []string, joined int) (all [][]string) {
	if len(parts) == 0 || joined == 0 {
		return [][]string{parts}
	}
	for n := 1; n <= len(parts); n++ {
		for _, rest := range groupings(parts[n:], joined-min(1, n-1)) {
			all = append(all, append([]string{strings.Join(parts[:n], ".")}, rest...))
		}
	}
	return all
}
