package pattern

import (
	"math/rand/v2"
	"net/netip"
	"regexp"
	"strings"
	"testing"
)

// whole compiles an expression of RE2 for entire texts. Package regexp has no `\C`.
func whole(regex string) *regexp.Regexp {
	return regexp.MustCompile("^(?:" + strings.ReplaceAll(regex, `\C`, "(?s:.)") + ")$")
}

func TestNetworks_AgreesWithNetip(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	address := func(size int) netip.Addr {
		b := make([]byte, size)
		for n := 0; n < size; n += 2 {
			if size == 4 || random.IntN(2) == 0 { // IPv6 addresses need runs of zeros
				b[n], b[n+1] = byte(random.IntN(256)>>random.IntN(9)), byte(random.IntN(256))
			}
		}
		a, _ := netip.AddrFromSlice(b)
		return a
	}
	for n := range 600 {
		size := []int{4, 16}[n%2]
		network := netip.PrefixFrom(address(size), random.IntN(8*size+1))
		re := whole(Networks([]string{network.String()}))
		for range 60 {
			// The address shares about as many bits with the network as its prefix has.
			b, shared := address(size).AsSlice(), min(8*size, max(0, network.Bits()+random.IntN(9)-4))
			for bit := range shared {
				mask := byte(0x80 >> (bit % 8))
				b[bit/8] = b[bit/8]&^mask | network.Addr().AsSlice()[bit/8]&mask
			}
			a, _ := netip.AddrFromSlice(b)
			for _, a := range []netip.Addr{a, address(20 - size)} {
				if got := re.MatchString(a.String()); got != network.Contains(a) {
					t.Fatalf("%s in %s: %t by %s", a, network, got, re)
				}
			}
		}
	}
}

func TestDerivedExpressions_MatchTheSame(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	join := func(parts []string, most int) (text string) {
		for range random.IntN(most + 1) {
			text += parts[random.IntN(len(parts))]
		}
		return text
	}
	parts := []string{"^", "$", "/", "a", "1", ".*", ".", `\?`, "(a|/1)", "[^/]+", "(/|$)", "é?", `\d*`, "|"}
	for range 400 {
		regex := join(parts, 4)
		compact, _ := Compact(regex)
		original, paths, hosts, same := whole(regex), whole(Path(regex)), whole(Host(regex)), whole(compact)
		for range 30 {
			text, suffix := join([]string{"a", "1", "/"}, 4), join([]string{"a", "1", "/", "?"}, 2)
			want := original.MatchString(text)
			for _, got := range []bool{
				same.MatchString(text), paths.MatchString(text), paths.MatchString(text + "?" + suffix),
				hosts.MatchString(text), hosts.MatchString(strings.ToUpper(text) + ":" + suffix),
			} {
				if got != want {
					t.Fatalf("%q for %q and the suffix %q: %t, want %t", regex, text, suffix, got, want)
				}
			}
		}
	}
	if !whole(Host(".*")).MatchString("[::1]:80") || !whole(Host(`\[::1\]`)).MatchString("[::1]:80") || whole(Host("a.*")).MatchString("[::a]") {
		t.Error("an IPv6 address is not matched as a host name")
	}
}
