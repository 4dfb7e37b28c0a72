package samples

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
)

// letter is model-written. Its punctuation, digits and vocabulary keep a firewall from skipping rules as easily
// as it can for a repeated sentence.
const letter = `Dear team, I ordered two pairs of walking shoes (sizes 39 and 44) on 12/03, and they arrived on Friday.
	The box was damaged, but the courier didn't want to wait while we checked it. One pair is perfect: light, warm and
	exactly the colour in your photograph. Unfortunately the other has a loose sole, which my husband noticed after a
	quick walk to the café. Could you exchange them before our holiday? We leave for New Zealand in 17 days. Your website
	promises "free returns", although the printed label mentions a charge of 6.50 euros. I'd be grateful for an explanation.
	Our neighbour, who recommended your shop, says that members usually receive a voucher. My customer number is 80-2215,
	and the best way to reach me is by telephone during office hours. Everything else has been excellent, especially the
	friendly advice about waterproof jackets, children's gloves and lightweight luggage. Many thanks for your help!`

// Form returns a harmless URL-encoded form of a size in bytes. Its fields have words in a random but fixed order.
func Form(fields, size int) string {
	words, random := strings.Fields(letter), rand.New(rand.NewPCG(1, 1))
	var form []byte
	for n := range fields {
		form = fmt.Appendf(form, "text%d=Hello", n)
		end := size * (n + 1) / fields
		for {
			word := "+" + url.QueryEscape(words[random.IntN(len(words))])
			if len(form)+len(word) > end {
				break
			}
			form = append(form, word...)
		}
		form = append(form, strings.Repeat("+", max(0, end-len(form)))+"&"...)
	}
	return strings.TrimSuffix(string(form), "&")
}
