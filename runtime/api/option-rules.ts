/** The types of the tables that list the options of a call. `validation/options.ts` checks options against them. */

export type OptionKind = "text" | "path" | "flag" | "number" | "function" | "checked";
/** A kind, the allowed values, or the rules for the options within. */
export type Rule = OptionKind | readonly string[] | Rules;
export type Rules = { readonly [name: string]: Rule };
/** A rule for each option of a type: one without does not compile. */
export type OptionRules<Options> = { readonly [Name in keyof Options]-?: Rule };
