import { defineContract, postgres15, postgresDriver } from "@prisma/orm-postgres/contract-builder";

export const contract = defineContract(
  { requiredCapabilities: [...postgres15, ...postgresDriver] },
  ({ field, model, rel, type }) => {
    const text = field.column(type.String());
    const Note = model("Note", { fields: { id: text.id(), orderId: text } }).sql({ table: "notes" });
    const Order = model("Order", {
      fields: { id: text.id(), item: text },
      relations: { notes: rel.hasMany(Note, { by: "orderId" }) },
    }).sql({ table: "orders" });
    return { models: { Order, Note } };
  },
);
