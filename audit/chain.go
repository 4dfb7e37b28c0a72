package audit

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"strconv"
	"time"
)

// A line has the form {"sequence":N,"time":"T","node":"NAME",FIELDS,"hash":"H"}. H is the SHA-256
// of the previous H followed by the text of the line up to, but not including, `,"hash"`.
const (
	sequenceKey = `{"sequence":`
	timeKey     = `,"time":"`
	hashKey     = `,"hash":"`
	lineEnd     = "\"}\n"
	timeLayout  = "2006-01-02T15:04:05.000000000Z"
	hashSuffix  = len(hashKey) + len(digest{}) + len(lineEnd)
)

// digest is a hash in hexadecimal.
type digest [2 * sha256.Size]byte

// genesis is the hash that precedes the first entry.
var genesis = digest(bytes.Repeat([]byte("0"), len(digest{})))

// link identifies an entry in the chain.
type link struct {
	sequence uint64
	time     int64
	hash     digest
}

// hasher computes the hashes of lines without allocating.
type hasher struct {
	state hash.Hash
	input []byte
}

// sum returns the hash of a line without its hash member.
func (h *hasher) sum(previous *digest, text []byte) (d digest) {
	h.input = append(append(h.input[:0], previous[:]...), text...)
	if h.state == nil {
		h.state = sha256.New()
	}
	h.state.Reset()
	h.state.Write(h.input)
	hex.Encode(d[:], h.state.Sum(h.input[:0]))
	return d
}

// chain turns the fields of entries into lines.
type chain struct {
	last link
	// node is the encoded member with the name of the node.
	node []byte
	hasher
	// second caches the formatted time up to the decimal point.
	second     int64
	secondText []byte
}

// appendLine appends the next line of the chain.
func (c *chain) appendLine(b []byte, at int64, fields []byte) []byte {
	start := len(b)
	c.last.sequence, c.last.time = c.last.sequence+1, at
	b = strconv.AppendUint(append(b, sequenceKey...), c.last.sequence, 10)
	b = c.appendTime(append(b, timeKey...), at)
	b = append(append(append(b, '"'), c.node...), fields...)
	c.last.hash = c.sum(&c.last.hash, b[start:])
	return append(append(append(b, hashKey...), c.last.hash[:]...), lineEnd...)
}

func (c *chain) appendTime(b []byte, at int64) []byte {
	if second := at / 1e9; second != c.second || c.secondText == nil {
		c.second = second
		c.secondText = time.Unix(second, 0).UTC().AppendFormat(c.secondText[:0], "2006-01-02T15:04:05")
	}
	b = append(b, c.secondText...)
	point := len(b)
	b = strconv.AppendInt(b, 1e9+at%1e9, 10) // the leading 1 pads the fraction with zeros
	b[point] = '.'
	return append(b, 'Z')
}

// parseLink returns the position that a line claims. It returns false if the line does not have the
// form of an entry.
func parseLink(line []byte) (l link, ok bool) {
	rest, ok := bytes.CutPrefix(line, []byte(sequenceKey))
	digits := bytes.IndexByte(rest, ',')
	if !ok || digits < 0 || len(rest) < digits+len(timeKey)+len(timeLayout)+hashSuffix {
		return l, false
	}
	suffix := rest[len(rest)-hashSuffix:]
	stamp, ok := bytes.CutPrefix(rest[digits:], []byte(timeKey))
	if !ok || !bytes.HasPrefix(suffix, []byte(hashKey)) || !bytes.HasSuffix(suffix, []byte(lineEnd)) {
		return l, false
	}
	sequence, err := strconv.ParseUint(string(rest[:digits]), 10, 63)
	var at time.Time
	if err != nil || at.UnmarshalText(stamp[:len(timeLayout)]) != nil {
		return l, false
	}
	return link{sequence, at.UnixNano(), digest(suffix[len(hashKey):])}, true
}
