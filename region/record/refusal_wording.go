package record

import "strings"

// detailWording holds pairs of a phrase in Result.Detail and the phrase that users see instead.
// Details are part of the state machine's results, which must be identical in every version, so
// their wording is improved here and never in region/state.
var detailWording = []string{
	"the region is short of disk space: only deletes and compaction are taken",
	"the region is low on disk space: only deletes and compaction are accepted",

	"the region heals from its peers; try again in a while",
	"the region is fenced: it is healing from its peers; try again later",

	"the region runs on restored data and heals from its peers",
	"the region is fenced: it is running on restored data and is healing from its peers",

	"); try again in a while",
	"); try again later",

	"another copy of the region lives: stop it, then unfence this one",
	"a clone of the region is running: stop the clone, then unfence this region",

	"the region has no identity yet; it comes with the first entry",
	"the region has no identity until its first log entry is applied",

	"; make it a peer first",
	"; add the region as a peer first",

	"a namespace stays federated; only prefixes of it are taken back",
	"a federated namespace cannot be made local again; only the placements of prefixes can be removed",

	"is not federated; declare that first",
	"is not federated; federate the namespace first",

	"nothing is placed under",
	"there is no placement for prefix",

	"channels of summaries have the projection summary, and no others",
	"the projection summary is required for class summaries and invalid for other classes",

	"lives as long as its tenant",
	"can only be deleted together with its tenant",

	"whose value or lease could stay",
	"whose value or lease could be kept",

	"the transaction answers more than",
	"the response to the transaction exceeds",

	"the transactions that were applied together answer more than",
	"the responses to a batch of transactions together exceed",

	"request ids are remembered since revision",
	"request ids are only retained from revision",

	"refused when it was first sent",
	"the request was rejected when it was first sent",
}

var detailReplacer = strings.NewReplacer(detailWording...)
