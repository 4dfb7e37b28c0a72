package record

import "slices"

// Relays of every release serve a channel only to the regions in the audience of its signed
// document. A region that has removed a peer therefore lists the remaining ones there. Such a
// restricted audience also preserves the one that the operator configured:
//
//	admitted regions | zero ID | the source | configured regions that are left out, bits inverted
//
// If the last part is empty, the configured audience is "every peer". No region has the zero ID.

// splitAudience returns the first and the last part of the audience.
func (c *Channel) splitAudience() (admitted, leftOut [][16]byte, restricted bool) {
	at := slices.Index(c.Audience, [16]byte{})
	if at < 0 {
		return c.Audience, nil, false
	}
	return c.Audience[:at], c.Audience[min(at+2, len(c.Audience)):], true
}

func invertID(id [16]byte) [16]byte {
	for i := range id {
		id[i] = ^id[i]
	}
	return id
}

// Restricted reports whether the audience was restricted because the source has removed a peer.
func (c *Channel) Restricted() bool { return slices.Contains(c.Audience, [16]byte{}) }

// Admits reports whether the channel may be sent to a region other than its source. Unlike MayHave,
// it does not take the inverted IDs of a restricted audience for regions.
func (c *Channel) Admits(region [16]byte) bool {
	admitted, _, _ := c.splitAudience()
	return len(c.Audience) == 0 || slices.Contains(admitted, region)
}

// Suspends reports whether a region is left out only because it is not a peer of the source. Such a
// region keeps the records that it has.
func (c *Channel) Suspends(region [16]byte) bool {
	admitted, leftOut, restricted := c.splitAudience()
	return restricted && !slices.Contains(admitted, region) && (len(leftOut) == 0 || slices.Contains(leftOut, invertID(region)))
}

// ConfiguredAudience returns the audience that the operator set. It is empty for every peer.
func (c *Channel) ConfiguredAudience() [][16]byte {
	admitted, leftOut, restricted := c.splitAudience()
	if restricted && len(leftOut) == 0 {
		return nil
	}
	all := slices.Clone(admitted)
	for _, id := range leftOut {
		all = append(all, invertID(id))
	}
	return all
}

// RestrictedAudience returns the audience that admits the configured regions that are peers.
func (c *Channel) RestrictedAudience(source [16]byte, peers [][16]byte) [][16]byte {
	configured, separator := c.ConfiguredAudience(), [][16]byte{{}, source}
	if len(configured) == 0 {
		return slices.Concat(peers, separator)
	}
	var admitted, leftOut [][16]byte
	for _, id := range configured {
		if id == source || slices.Contains(peers, id) {
			admitted = append(admitted, id)
		} else {
			leftOut = append(leftOut, invertID(id))
		}
	}
	if len(leftOut) == 0 {
		return admitted
	}
	return slices.Concat(admitted, separator, leftOut)
}
