kind: consumer
name: example
# Add keys with `supercluster consumer key add`.
plan: free
