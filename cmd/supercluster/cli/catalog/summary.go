package catalog

import (
	"fmt"
	"io"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
)

// printService shows a service; as tables, its instances, and below them what other regions say in summaries.
func printService(a *cli.App, r *pb.GetServiceResponse) error {
	if err := a.Print(r, func(t *cli.Table) { serviceTable(t, r) }); err != nil {
		return err
	}
	if a.Flags.Output != cli.OutputTable || len(r.GetSummaries()) == 0 {
		return nil
	}
	if _, err := io.WriteString(a.Out, "\n"); err != nil {
		return cli.WriteError(err)
	}
	t := summaryTable(r.GetSummaries())
	return a.WriteTable(&t)
}

// summaryTable has a row for each zone of each region.
func summaryTable(all []*pb.RegionSummary) cli.Table {
	t := cli.Table{Header: []string{"SUMMARY OF", "ZONE", "INSTANCES", "SERVING", "WEIGHT", "SOURCE", "AGE"}}
	for _, s := range all {
		from := s.GetSource()
		for _, z := range s.GetZones() {
			t.Add(from.GetRegion(), cli.OrDash(z.GetZone()), fmt.Sprint(z.GetInstances()), fmt.Sprint(z.GetServing()), fmt.Sprint(z.GetWeight()), sourceText(from), cli.AgeText(from.GetAge()))
		}
	}
	return t
}

// regionsText names the regions of a row: those that have an instance, and those that send a summary.
func regionsText(s *pb.ServiceSummary) string {
	all := append([]string(nil), s.GetRegions()...)
	for _, region := range s.GetSummaryRegions() {
		all = append(all, region+" (summary)")
	}
	return joined(all)
}
