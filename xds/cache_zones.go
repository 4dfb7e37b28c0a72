package xds

import "supercluster/xds/resources"

// formsOf returns the forms of a resource for the clients of some zones; nil if it has none.
func formsOf(zones map[string]*resources.Resource) map[string]*encoded {
	if zones == nil {
		return nil
	}
	forms := make(map[string]*encoded, len(zones))
	for zone, r := range zones {
		forms[zone] = encodedOf(r)
	}
	return forms
}

// in returns the form for a client in a zone.
func (e *encoded) in(zone string) *encoded {
	if form := e.zones[zone]; form != nil {
		return form
	}
	return e
}
