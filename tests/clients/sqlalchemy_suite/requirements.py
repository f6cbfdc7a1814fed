"""Which parts of SQLAlchemy's dialect suite apply, and why the others do not."""
from sqlalchemy.testing import exclusions
from sqlalchemy.testing.requirements import SuiteRequirements

# Optional features, which the suite tests only on request.
SUPPORTED = """
    autocommit boolean_col_expressions check_constraint_reflection computed_columns computed_columns_reflect_persisted
    computed_columns_stored computed_columns_virtual ctes ctes_with_update_delete ctes_with_values date_historic datetime_historic
    datetime_literals dbapi_lastrowid except_ fk_constraint_option_reflection_ondelete_restrict
    fk_constraint_option_reflection_onupdate_restrict foreign_key_constraint_name_reflection
    foreign_key_constraint_option_reflection_ondelete foreign_key_constraint_option_reflection_onupdate
    indexes_check_column_order indexes_with_expressions infinity_floats inline_check_constraint_reflection intersect isolation_level
    json_type legacy_unconditional_json_extract mod_operator_as_percent_sign nullsordering order_by_label_with_expression
    percent_schema_names reflects_pk_names savepoints server_defaults expression_server_defaults skip_autocommit_rollback
    supports_bitwise_and supports_bitwise_not supports_bitwise_or supports_bitwise_shift table_ddl_if_exists index_ddl_if_exists
    timestamp_microseconds tuple_in unicode_ddl update_from views window_functions
    float_or_double_precision_behaves_generically nvarchar_types reflect_table_options regexp_match repeated_column_foreign_keys
    aggregate_order_by create_table_as create_temp_table_as date_two_digit_years repeated_remote_col_foreign_keys
    window_range window_range_numeric
"""

EXCLUDED = {
    "a cluster has one database, and cannot ATTACH files":
        "schemas schema_create_delete cross_schema_fk_reflection default_schema_name_switch",
    "TEMP objects end with their transaction": "temp_table_reflection temp_table_names has_temp_table temporary_views",
    "SQLite has no parenthesized SELECT in a UNION":
        "parens_in_union_contained_select_w_limit_offset parens_in_union_contained_select_wo_limit_offset",
    "SQLite does not name unnamed constraints": "implicitly_named_constraints",
    "SQLAlchemy has no regexp_replace() for SQLite": "regexp_replace",
    "SQLite has no COMMENT": "comment_reflection comment_reflection_full_unicode temp_table_comment_reflection",
    "SQLite has no sequences or identity columns": "sequences sequences_optional identity_columns identity_columns_standard",
    "SQLite has no FETCH clause": "fetch_first fetch_percent fetch_ties fetch_no_order_by fetch_offset_with_options fetch_expression",
    "SQLite has no such type": "array_type datetime_interval uuid_data_type datetime_timezone datetime_timezone_historic time_timezone",
    "SQLite stores decimals as doubles": "precision_numerics_many_significant_digits precision_numerics_retains_significant_digits",
    "SQLite has no such syntax": """delete_from index_reflects_included_columns materialized_views reflect_tables_no_columns
        supports_bitwise_xor supports_distinct_on table_value_constructor create_or_replace_view""",
    "SQLite's RANGE frames take only numbers": "window_range_non_numeric",
    "SQLite keeps the case of names": "denormalized_names",
    "SQLAlchemy does not reflect this on SQLite": """column_collation_reflection fk_constraint_option_reflection_ondelete_noaction
        reflect_indexes_with_expressions""",
}


class Requirements(SuiteRequirements):
    def get_order_by_collation(self, config):
        return "NOCASE"


for name in SUPPORTED.split():
    setattr(Requirements, name, property(lambda self: exclusions.open()))
for reason, names in EXCLUDED.items():
    for name in names.split():
        setattr(Requirements, name, property(lambda self, reason=reason: exclusions.skip_if(lambda: True, reason)))
