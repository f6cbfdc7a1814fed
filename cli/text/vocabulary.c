/* SPDX-License-Identifier: MIT */
#include "cli/text/vocabulary.h"

const char VOCABULARY_KEYWORDS[] =
    "ABORT ACTION ADD AFTER ALL ALTER ALWAYS ANALYZE AND AS ASC ATTACH AUTOINCREMENT "
    "BEFORE BEGIN BETWEEN BLOB BY CASCADE CASE CAST CHECK COLLATE COLUMN COMMIT "
    "CONFLICT CONSTRAINT CREATE CROSS CURRENT CURRENT_DATE CURRENT_TIME "
    "CURRENT_TIMESTAMP DATABASE DEFAULT DEFERRABLE DEFERRED DELETE DESC DETACH DISTINCT "
    "DO DROP EACH ELSE END ESCAPE EXCEPT EXCLUDE EXCLUSIVE EXISTS EXPLAIN FAIL FALSE "
    "FILTER FIRST FOLLOWING FOR FOREIGN FROM FULL GENERATED GLOB GROUP GROUPS HAVING IF "
    "IGNORE IMMEDIATE IN INDEX INDEXED INITIALLY INNER INSERT INSTEAD INTEGER INTERSECT "
    "INTO IS ISNULL JOIN KEY LAST LEFT LIKE LIMIT MATCH MATERIALIZED NATURAL NO NOCASE "
    "NOT NOTHING NOTNULL NULL NULLS NUMERIC OF OFFSET ON OR ORDER OTHERS OUTER OVER "
    "PARTITION PLAN PRAGMA PRECEDING PRIMARY QUERY RAISE RANGE REAL RECURSIVE "
    "REFERENCES REGEXP REINDEX RELEASE RENAME REPLACE RESTRICT RETURNING RIGHT ROLLBACK "
    "ROW ROWID ROWS SAVEPOINT SELECT SET STORED STRICT TABLE TEMP TEMPORARY TEXT THEN "
    "TIES TO TRANSACTION TRIGGER TRUE UNBOUNDED UNION UNIQUE UPDATE USING VACUUM VALUES "
    "VIEW VIRTUAL WHEN WHERE WINDOW WITH WITHOUT ";

const char VOCABULARY_FUNCTIONS[] =
    "abs( acos( acosh( asin( asinh( atan( atan2( atanh( avg( bm25( ceil( ceiling( "
    "changes( char( coalesce( concat( concat_ws( cos( cosh( count( cume_dist( date( "
    "datetime( degrees( dense_rank( exp( first_value( floor( format( group_concat( hex( "
    "highlight( ifnull( iif( instr( json( json_array( json_array_length( json_each( "
    "json_error_position( json_extract( json_group_array( json_group_object( "
    "json_insert( json_object( json_patch( json_pretty( json_quote( json_remove( "
    "json_replace( json_set( json_tree( json_type( json_valid( jsonb( julianday( lag( "
    "last_insert_rowid( last_value( lead( length( likelihood( likely( ln( log( log10( "
    "log2( lower( ltrim( max( min( mod( nth_value( ntile( nullif( octet_length( "
    "percent_rank( pi( pow( power( printf( quote( radians( random( randomblob( rank( "
    "replace( round( row_number( rtrim( sign( sin( sinh( snippet( sqlite_version( sqrt( "
    "strftime( string_agg( substr( substring( sum( tan( tanh( time( timediff( total( "
    "total_changes( trim( trunc( typeof( unhex( unicode( unixepoch( unlikely( upper( "
    "zeroblob( ";
