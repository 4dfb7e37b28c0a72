kind: placement
# The region in which the records of the namespace are written.
home: dc1
