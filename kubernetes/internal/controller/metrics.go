package controller

import "github.com/prometheus/client_golang/prometheus"

var (
	writes = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "supercluster_controller_writes_total", Help: "Writes to the region, by API method and result.",
	}, []string{"method", "result"})
	problems = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "supercluster_controller_problems", Help: "Conditions that currently cause a warning event, by reason.",
	}, []string{"reason"})
	lastSurvey = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "supercluster_controller_last_contact_timestamp_seconds", Help: "When the leader last checked the issuer and the bindings successfully.",
	})
)
