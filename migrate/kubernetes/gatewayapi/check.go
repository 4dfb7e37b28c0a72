package gatewayapi

import (
	"crypto/sha256"

	"google.golang.org/protobuf/proto"

	"supercluster/migrate/conversion"
)

type checkKey struct {
	message string
	sum     [sha256.Size]byte
}

// checker validates documents as the region would.
type checker struct {
	earlier, results          map[checkKey]error
	buffer                    []byte
	earlierSnippets, snippets map[snippetKey]*convertedSnippet
}

// newChecker starts a translation. The memory forgets what that does not use.
func newChecker(m *Memory) *checker {
	c := &checker{results: map[checkKey]error{}, snippets: map[snippetKey]*convertedSnippet{}}
	if m != nil {
		c.earlier, m.results = m.results, c.results
		c.earlierSnippets, m.snippets = m.snippets, c.snippets
	}
	return c
}

func (c *checker) valid(m proto.Message) error {
	var err error
	if c.buffer, err = (proto.MarshalOptions{Deterministic: true}).MarshalAppend(c.buffer[:0], m); err != nil {
		return err
	}
	key := checkKey{string(proto.MessageName(m)), sha256.Sum256(c.buffer)}
	if err, ok := c.results[key]; ok {
		return err
	}
	err, ok := c.earlier[key]
	if !ok {
		err = conversion.Check(m)
	}
	c.results[key] = err
	return err
}
