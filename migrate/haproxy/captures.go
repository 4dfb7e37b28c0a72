package haproxy

import (
	"slices"
	"strconv"
	"strings"
)

const (
	// capturePrefix starts the name of the variable that stands for a capture slot.
	capturePrefix = "capture "
	maxCaptures   = 64
)

// withCaptures adds a variable for each slot that always holds a header of the client's request.
func (w *walk) withCaptures(variables map[string]*variable) map[string]*variable {
	// early has the headers that rules have changed so far, and read is set once a request rule has read a slot.
	slot, early, read := 0, map[string]bool{}, false
	for _, l := range w.frontend.own {
		var x sample
		switch first := l.word(0) + " " + l.word(1); {
		case first == "capture request":
			x = parseSample("req.fhdr(" + l.word(3) + ")")
		case first == "http-request capture" && l.word(3) == "len":
			if x = parseSample(l.word(2)); len(l.words) > 5 || read || early[x.header()] {
				x = sample{}
			}
		case first == "declare capture" && l.word(2) == "request", l.word(0) == "tcp-request" && l.word(2) == "capture":
		default:
			if l.word(0) == "http-request" {
				early[strings.ToLower(l.word(2))] = true
				read = read || slices.ContainsFunc(l.words, func(word string) bool { return strings.Contains(word, "capture.req.hdr") })
			}
			continue
		}
		if name := capturePrefix + strconv.Itoa(slot); x.header() != "" && w.readVariables[name] && slot < maxCaptures {
			l.Differs("The rules that read the capture use the whole header, whatever its length.")
			w.spend(len(variables))
			variables = withEntry(variables, name, &variable{x, &state{}})
		}
		slot++
	}
	return variables
}
