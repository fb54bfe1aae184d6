#!/bin/sh
# A program for the commands of the documents: one of its tasks fails.
echo "page $RINGRIFT_INDEX"
[ "$RINGRIFT_INDEX" != 13 ]
