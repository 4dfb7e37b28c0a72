package catalog

import (
	"maps"
	"regexp"
	"slices"

	"supercluster/cmd/supercluster/cli"
)

// What looks like several values in one flag. Commas belong to the value, but scripts of earlier versions mean a list.
var (
	severalTags  = regexp.MustCompile(`^[\w.-]+(,[\w.-]+)+$`)
	severalPairs = regexp.MustCompile(`,[\w.-]+=`)
)

// warnOfLists says of tags and metadata with commas that each is one value.
func warnOfLists(a *cli.App, tags []string, meta map[string]string) {
	for _, tag := range tags {
		if severalTags.MatchString(tag) {
			a.Remark("warning: %q is treated as one tag: repeat --tag to set multiple tags", tag)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(meta)) {
		if severalPairs.MatchString(meta[key]) {
			a.Remark("warning: %q is treated as one value of %q: repeat --meta to set multiple keys", meta[key], key)
		}
	}
}
