package record

import (
	"fmt"
	"strings"
)

// LevelAdoption is the feature level from which a placement can take over the records of its former home.
const LevelAdoption = 5

// SupersededKey returns the key under which a region keeps a record that it wrote at a revision and that another region's adoption displaced. The name
// begins with the record's, so that a selector by prefix picks it only if it picks the record.
func SupersededKey(k Key, revision uint64) Key {
	k.Kind, k.Scope, k.Name = KindSuperseded, ScopeRegion, fmt.Sprintf("%s\x00%d.%d", k.Name, uint16(k.Kind), revision)
	return k
}

// SupersededOf reverses SupersededKey; false if the name is malformed.
func SupersededOf(k Key) (Key, bool) {
	at := strings.LastIndexByte(k.Name, 0)
	var kind uint16
	if _, err := fmt.Sscanf(k.Name[at+1:], "%d.", &kind); at < 0 || err != nil {
		return Key{}, false
	}
	k.Kind, k.Scope, k.Name = Kind(kind), ScopePlaced, k.Name[:at]
	return k, true
}
